import { useQuery } from '../api/useQuery';

/** Warns of a datacenter that the agent does not know, because the servers accept any name. It skips the expressions of a template. */
export function useDatacenterWarning(names?: string[] | null) {
  const known = useQuery<string[]>(names?.length ? '/v1/catalog/datacenters' : null).data;
  const unknown = known && names?.find((name) => !known.includes(name) && !name.includes('${'));
  return unknown && `No known datacenter is named ${unknown}.`;
}

import { useWatch } from '../../api/useWatch';
import { sameName } from '../../catalog/names';
import type { Check, Entry, NodeServices } from '../../catalog/types';

export interface MeshEntry extends Entry {
  sidecars: Entry[];
}

/** Follows an instance and its sidecars. It reads only their node, so the size of the service does not matter. */
export function useInstance(service: string, node: string, id: string) {
  const query = useWatch<{ node: NodeServices; 'node-checks': Check }>({ node, 'node-checks': node });
  const row = query.data?.node[0];
  const checksOf = (serviceID: string) => query.data?.['node-checks'].filter((c) => sameName(c.ServiceID, serviceID)) ?? [];
  const instances = Object.values(row?.Services ?? {});
  const Service = instances.find((i) => sameName(i.ID, id) && sameName(i.Service, service));
  if (!row || !Service) return { query };
  const sidecars = instances
    .filter(
      ({ Kind, ID, Proxy }) =>
        Kind === 'connect-proxy' &&
        ID !== Service.ID &&
        sameName(Proxy?.DestinationServiceName ?? '', service) &&
        sameName(Proxy?.DestinationServiceID || id, id),
    )
    .map((sidecar) => ({ Node: row.Node, Service: sidecar, Checks: checksOf(sidecar.ID) }));
  // The health of an instance includes that of its sidecars, as in the lists.
  const Checks = [...checksOf(''), ...checksOf(id), ...sidecars.flatMap((sidecar) => sidecar.Checks)];
  const entry: MeshEntry = { Node: row.Node, Service, Checks, sidecars };
  return { query, entry };
}

import { useQuery } from '../../api/useQuery';
import type { Check, Node } from '../../catalog/types';
import { nameFilter } from './agents';

/**
 * Returns the names of the nodes that have no passing check of their own. A page of nodes has only the failing checks.
 * Agents always have a check, so only the other nodes cause a request.
 */
export function useUnchecked(nodes: Node[]) {
  const names = nodes.filter((node) => !node.Meta?.['consul-version']).map((node) => node.Node);
  const { data } = useQuery<Check[]>(names.length ? '/v1/health/state/passing' : null, {
    params: { filter: `ServiceID == "" and ${nameFilter('Node', names)}` },
    poll: 10_000,
  });
  return new Set(data && names.filter((name) => !data.some((check) => check.Node === name)));
}

import { useMemo } from 'preact/hooks';
import { useQuery } from '../../api/useQuery';
import type { ServiceSummary } from '../../catalog/types';

const params = { filter: 'Checks.Status == critical or Checks.Status == warning' };

/** Follows the services of each node with a failing node check, by its name in lower case. Each request scans the catalog. */
export function useServicesByNode(enabled: boolean) {
  const query = useQuery<ServiceSummary[] | null>(enabled ? '/v1/internal/ui/services' : null, { params, poll: 10_000 });
  const byNode = useMemo(() => {
    const local = query.data?.filter(({ PeerName }) => !PeerName) ?? [];
    const pairs = local.flatMap(({ Name, Nodes }) => Nodes?.map((node) => ({ Name, node })) ?? []);
    return Map.groupBy(pairs, ({ node }) => node.toLowerCase());
  }, [query.data]);
  return {
    on: (node: string) => byNode.get(node.toLowerCase())?.map(({ Name }) => Name),
    loading: enabled && query.data === undefined && !query.error,
    error: query.error,
  };
}

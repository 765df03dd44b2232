import { useWatch } from '../../api/useWatch';
import { entriesOf } from '../../catalog/entries';
import { sameName } from '../../catalog/names';
import type { Check, NodeServices } from '../../catalog/types';

/** Follows an instance and its sidecars. It reads only their node, so the size of the service does not matter. */
export function useInstance(service: string, node: string, id: string) {
  const query = useWatch<{ node: NodeServices; 'node-checks': Check }>({ node, 'node-checks': node });
  const row = query.data?.node[0];
  const entries = row ? entriesOf(row, query.data?.['node-checks'] ?? []) : [];
  return { query, entry: entries.find(({ Service }) => sameName(Service.ID, id) && sameName(Service.Service, service)) };
}

import { Badge } from '../components/Badge';
import type { Node } from './types';

/** Labels a node that has no agent, and its instances. Other nodes have no label. */
export function origin(node: Node) {
  if (node.Meta?.['lictor-cluster-registration'] === 'true') return 'Registered with the cluster';
  if (node.Meta?.['external-node'] === 'true') return 'External';
}

export function OriginBadge({ node }: { node: Node }) {
  const label = origin(node);
  return label ? <Badge>{label}</Badge> : null;
}

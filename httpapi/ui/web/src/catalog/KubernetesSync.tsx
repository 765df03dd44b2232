import { apiPath } from '../api/client';
import { useQuery } from '../api/useQuery';
import { sameName } from './names';
import type { Check, Node } from './types';

/** The service and the check that lictor-k8s sync registers on its node. The check is critical while no replica leads. */
const syncName = 'lictor-k8s-sync';

/** Lists the node's name if a Kubernetes sync registered it. */
export const ifSynced = (node: Node) => (node.Meta?.['external-source'] === 'kubernetes' ? [node.Node] : []);

/** Warns about those of the named nodes whose Kubernetes sync has stopped. */
export function SyncStoppedNotices({ synced }: { synced: string[] }) {
  const query = useQuery<Check[]>(synced.length ? apiPath`/v1/health/checks/${syncName}` : null, { blocking: true });
  const stopped = (query.data ?? []).filter(
    (check) => check.CheckID === syncName && check.Status === 'critical' && synced.some((node) => sameName(node, check.Node)),
  );
  return (
    <>
      {stopped.map((check) => (
        <div key={check.Node} class="notice warning" role="note">
          <strong>Instances on node {check.Node} are not being updated</strong>
          No Kubernetes sync is running for this node, so their addresses and health may be out of date.
        </div>
      ))}
    </>
  );
}

import type { Query } from '../../api/useQuery';

/** Consul servers lack some of the queries behind /v1/internal/ui. */
export const lacksSummaries = (query: Query<unknown>) => query.error?.status === 501;

export function ConsulServersNotice({ missing }: { missing: string }) {
  return (
    <div class="notice warning" role="note">
      <strong>The servers of this datacenter run Consul</strong>
      This agent needs Lictor servers to show {missing}.
    </div>
  );
}

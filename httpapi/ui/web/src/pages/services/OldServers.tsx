import type { Query } from '../../api/useQuery';

/** Consul servers lack some of the queries behind /v1/internal/ui. */
export const lacksSummaries = (query: Query<unknown>) => query.error?.status === 501;

export function UpgradeNotice({ missing }: { missing: string }) {
  return (
    <div class="notice warning" role="note">
      <strong>The servers are too old to provide service summaries</strong>
      Upgrade every server in this datacenter to see {missing}.
    </div>
  );
}

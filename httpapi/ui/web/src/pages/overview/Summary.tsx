import { useQuery, type Query } from '../../api/useQuery';
import { settings } from '../../app/settings';
import type { Counts } from '../../catalog/health';
import { StatusCounts } from '../../catalog/Status';
import type { PageCounts } from '../../catalog/usePage';
import { Badge } from '../../components/Badge';
import { count } from '../../components/format';
import type { AutopilotState } from './autopilot';
import { QueryCard } from './QueryCard';

function Health({ total, counts }: { total: number; counts: Counts }) {
  if (!total && settings.ACLs) return <p class="muted">None is visible to your token.</p>;
  return (
    <>
      <p class="figure">{total.toLocaleString()}</p>
      <p>
        <StatusCounts counts={{ ...counts, passing: 0, empty: 0 }} none="None failing" />
      </p>
    </>
  );
}

const totalsOnly = { params: { limit: 1 }, poll: 10_000, stopIfDenied: true };

export function Summary({ autopilot }: { autopilot: Query<AutopilotState> }) {
  // The totals come from the endpoints of the two lists, so that all pages agree.
  const nodes = useQuery<PageCounts>('/v1/internal/ui/nodes/page', totalsOnly);
  const services = useQuery<{ InstanceCount: number; Health: Counts }>('/v1/internal/ui/services/page', totalsOnly);
  return (
    <div class="overview-tiles">
      <QueryCard title="Leader" query={autopilot} needs="operator:read">
        {({ Servers, Leader, Healthy }) => (
          <>
            <p class="figure node-name" title={Servers[Leader]?.Name}>
              {Servers[Leader]?.Name ?? 'None'}
            </p>
            <p>{Healthy ? <Badge tone="passing">Servers healthy</Badge> : <Badge tone="critical">Servers degraded</Badge>}</p>
          </>
        )}
      </QueryCard>
      <QueryCard title="Failure tolerance" query={autopilot} needs="operator:read">
        {({ FailureTolerance }) => (
          <>
            <p class="figure">{count(FailureTolerance, 'server')}</p>
            <p class="muted">
              {FailureTolerance > 0 ? 'can fail without an outage' : <Badge tone="warning">No redundancy</Badge>}
            </p>
          </>
        )}
      </QueryCard>
      <QueryCard title="Nodes" query={nodes} needs="node:read">
        {(page) => <Health total={page.Total} counts={page.Statuses} />}
      </QueryCard>
      <QueryCard title="Service instances" query={services} needs="service:read">
        {(page) => <Health total={page.InstanceCount} counts={page.Health} />}
      </QueryCard>
    </div>
  );
}

import { useQuery, type Query } from '../../api/useQuery';
import { Badge } from '../../components/Badge';
import { count } from '../../components/format';
import type { AutopilotState } from './autopilot';
import { QueryCard } from './QueryCard';

type HealthCount = Record<'Total' | 'Passing' | 'Warning' | 'Critical', number>;

function Health({ counts }: { counts: HealthCount[] }) {
  const sum = (field: keyof HealthCount) => counts.reduce((total, row) => total + row[field], 0);
  return (
    <>
      <p class="figure">{sum('Total').toLocaleString()}</p>
      <p class="tags">
        {sum('Critical') > 0 && <Badge tone="critical">{sum('Critical')} critical</Badge>}
        {sum('Warning') > 0 && <Badge tone="warning">{sum('Warning')} warning</Badge>}
        {sum('Passing') === sum('Total') && <Badge tone="passing">All passing</Badge>}
      </p>
    </>
  );
}

export function Summary({ autopilot }: { autopilot: Query<AutopilotState> }) {
  const catalog = useQuery<Record<'Nodes' | 'Services', HealthCount[]>>('/v1/internal/ui/catalog-overview', {
    params: { totals: true },
    poll: 10_000,
  });
  return (
    <div class="overview-tiles">
      <QueryCard title="Leader" query={autopilot} needs="operator:read">
        {({ Servers, Leader, Healthy }) => (
          <>
            <p class="figure">{Servers[Leader]?.Name ?? 'None'}</p>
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
      <QueryCard title="Nodes" query={catalog} needs="operator:read">
        {({ Nodes }) => <Health counts={Nodes} />}
      </QueryCard>
      <QueryCard title="Service instances" query={catalog} needs="operator:read">
        {({ Services }) => <Health counts={Services} />}
      </QueryCard>
    </div>
  );
}

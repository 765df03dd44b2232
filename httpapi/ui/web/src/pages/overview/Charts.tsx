import { useQuery, type Query } from '../../api/useQuery';
import { settings } from '../../app/settings';
import { count, formatBytes } from '../../components/format';
import { lag, leaderIndex, type AutopilotState } from './autopilot';
import { Chart } from './Chart';
import { QueryCard } from './QueryCard';

// Names are matched by suffix, because the prefix and host name are configurable.
interface Metrics {
  Gauges: { Name: string; Value: number }[];
  Samples: { Name: string; Count: number }[];
}

const metricsIntervalSeconds = 10;

const perSecond = (n: number) => `${n.toLocaleString(undefined, { maximumFractionDigits: 1 })}/s`;
const maxLag = (state: AutopilotState) => Math.max(0, ...Object.values(state.Servers).map((server) => lag(state, server)));
const requestRate = ({ Samples }: Metrics) =>
  Samples.filter((s) => s.Name.endsWith('api.http')).reduce((sum, s) => sum + s.Count, 0) / metricsIntervalSeconds;

export function Charts({ autopilot }: { autopilot: Query<AutopilotState> }) {
  const metrics = useQuery<Metrics>('/v1/agent/metrics', { poll: metricsIntervalSeconds * 1000, stopIfDenied: true });
  const heap = metrics.data?.Gauges.find((gauge) => gauge.Name.endsWith('runtime.alloc_bytes'));
  return (
    <div class="overview-tiles">
      <QueryCard title="Raft entries" query={autopilot} needs="operator:read">
        {(state) => <Chart rate response={state} value={leaderIndex(state)} format={perSecond} />}
      </QueryCard>
      <QueryCard title="Largest replication lag" query={autopilot} needs="operator:read">
        {(state) => <Chart response={state} value={maxLag(state)} format={(n) => count(n, 'entry', 'entries')} />}
      </QueryCard>
      <QueryCard title={`HTTP requests on ${settings.Node}`} query={metrics} needs="agent:read">
        {(data) => <Chart response={data} value={requestRate(data)} format={perSecond} />}
      </QueryCard>
      <QueryCard title={`Heap on ${settings.Node}`} query={metrics} needs="agent:read">
        {(data) => (heap ? <Chart response={data} value={heap.Value} format={formatBytes} /> : <p class="muted">Not reported</p>)}
      </QueryCard>
    </div>
  );
}

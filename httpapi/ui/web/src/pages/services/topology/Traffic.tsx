import type { Query } from '../../../api/useQuery';
import { Badge } from '../../../components/Badge';
import { Sparkline } from '../../../components/Sparkline';
import type { EdgeName } from './edges';

/** Rates are per second, and latencies in milliseconds. Null means that there is no data. */
type Rate = 'Requests' | 'ClientErrors' | 'ServerErrors' | 'Connections';
type Rates = Record<Rate, number | null>;

export interface Traffic extends Rates {
  LatencyP50: number | null;
  LatencyP99: number | null;
  History: (Rates & { Time: number })[] | null;
}

/** The response of /v1/internal/ui/service-metrics/NAME. */
export interface Metrics {
  Service: Traffic | null;
  Upstreams: (Traffic & EdgeName)[] | null;
  Downstreams: (Traffic & EdgeName)[] | null;
  Truncated: boolean;
}

/** Significant digits keep a rare error from being rounded to zero. */
const number = (n: number) =>
  n.toLocaleString(undefined, n < 100 ? { maximumSignificantDigits: 2 } : { maximumFractionDigits: 0 });
const perSecond = (n: number | null) => (n === null ? 'No data' : `${number(n)}/s`);
const milliseconds = (n: number | null) => (n === null ? 'No data' : `${number(n)} ms`);

const historySeconds = 900;
const stepSeconds = 30;

/** The history omits the steps without data, which become gaps. */
function RateChart({ traffic, rate }: { traffic: Traffic; rate: Rate }) {
  const end = traffic.History?.at(-1)?.Time;
  if (end === undefined || traffic[rate] === null) return null;
  const values = new Map(traffic.History?.map((sample) => [Math.round((end - sample.Time) / stepSeconds), sample[rate]]));
  const steps = historySeconds / stepSeconds;
  const points = Array.from({ length: steps + 1 }, (_, i) => ({ time: i * stepSeconds, value: values.get(steps - i) ?? null }));
  return <Sparkline points={points} />;
}

/** Returns the rate that describes the traffic. A service that changed its protocol can have both for a while. */
function mainRate(traffic: Traffic) {
  const rates = ['Requests', 'Connections'] as const;
  return rates.find((rate) => traffic[rate]) ?? rates.find((rate) => traffic[rate] !== null);
}

/** The traffic on an edge's card. */
export function EdgeTraffic({ traffic }: { traffic?: Traffic }) {
  const rate = traffic && mainRate(traffic);
  if (!rate || traffic[rate] === null) return <small>No traffic data</small>;
  const { ClientErrors, ServerErrors, LatencyP50, LatencyP99 } = traffic;
  return (
    <>
      <div class="row">
        <strong>{`${number(traffic[rate])} ${rate.toLowerCase()}/s`}</strong>
        {ClientErrors !== null && <Badge tone={ClientErrors ? 'warning' : 'neutral'}>4xx {perSecond(ClientErrors)}</Badge>}
        {ServerErrors !== null && <Badge tone={ServerErrors ? 'critical' : 'neutral'}>5xx {perSecond(ServerErrors)}</Badge>}
      </div>
      {LatencyP50 !== null && <small>{`Latency: median ${milliseconds(LatencyP50)} · p99 ${milliseconds(LatencyP99)}`}</small>}
    </>
  );
}

function Tiles({ traffic }: { traffic: Traffic }) {
  const tile = (title: string, rate: Rate) => (
    <div class="card">
      <small>{title}</small>
      <strong>{perSecond(traffic[rate])}</strong>
      <RateChart traffic={traffic} rate={rate} />
    </div>
  );
  if (mainRate(traffic) === 'Connections') return tile('New connections', 'Connections');
  return (
    <>
      {tile('Requests', 'Requests')}
      {tile('4xx responses', 'ClientErrors')}
      {tile('5xx responses', 'ServerErrors')}
      <div class="card">
        <small>Median latency</small>
        <strong>{milliseconds(traffic.LatencyP50)}</strong>
        {traffic.LatencyP99 !== null && <small>p99 {milliseconds(traffic.LatencyP99)}</small>}
      </div>
    </>
  );
}

/** The traffic that reaches the service, or the reason why it is unknown. */
export function ServiceTraffic({ query: { data, error } }: { query: Query<Metrics> }) {
  if (error)
    return (
      <div class="notice warning" role="alert">
        <strong>Traffic is unavailable</strong>
        {error.message}
      </div>
    );
  if (!data) return <p class="muted">Loading traffic…</p>;
  if (!data.Service || !mainRate(data.Service))
    return <p class="muted">Prometheus has no recent data on calls to this service.</p>;
  return (
    <section class="traffic" aria-label="Inbound traffic">
      <h2>
        Inbound traffic <small>Charts show the last 15 minutes</small>
      </h2>
      <Tiles traffic={data.Service} />
    </section>
  );
}

import { useState } from 'preact/hooks';
import { apiPath } from '../../../api/client';
import { useQuery } from '../../../api/useQuery';
import { useQueryParam } from '../../../app/router';
import { settings } from '../../../app/settings';
import { summaryCounts, unhealthyFirst, worst, type Counts } from '../../../catalog/health';
import { StatusCounts } from '../../../catalog/Status';
import { matches, Search } from '../../../components/Form';
import { Empty, Loading, QueryState } from '../../../components/States';
import type { Intention } from '../../intentions/intentions';
import { ConsulServersNotice, lacksSummaries } from '../ConsulServers';
import { withInstanceHealth } from '../serviceHealth';
import { EdgeList } from './EdgeList';
import { edgeKey, fromLocal, location, verdict, type Edge, type EdgeName, type LocalEdge } from './edges';
import { usePeerEdges } from './peers';
import { ServiceTraffic, type Metrics, type Traffic } from './Traffic';
import './topology.css';

interface Summary {
  Protocol: string;
  TransparentProxy: boolean;
  Upstreams: LocalEdge[];
  Downstreams: LocalEdge[];
}

interface Props {
  service: string;
  health: Counts;
}

const edgesPerSide = 8;

/** Returns the matching edges: denied ones first, then unhealthy ones. */
function select(edges: Edge[], search: string) {
  const found = edges
    .filter((edge) => matches(search, edge.Name, location(edge), verdict(edge).title))
    .map((edge) => ({ ...edge, status: worst(edge.summary ? summaryCounts(edge.summary) : {}) }));
  return unhealthyFirst(found, (edge) => edge.Name).sort((a, b) => verdict(a).rank - verdict(b).rank);
}

/** Collects the edges of one side, including those that only the metrics know, such as an upstream in another datacenter. */
function collect(local: LocalEdge[], inPeers: Edge[], measured?: (Traffic & EdgeName)[]) {
  const configured = [...local.map(fromLocal), ...inPeers];
  const known = new Set(configured.map(edgeKey));
  const others = (measured ?? [])
    .filter((edge) => (edge.Requests || edge.Connections) && !known.has(edgeKey(edge)))
    .map(({ Name, Peer, Datacenter }) => ({ Name, Peer, Datacenter, Source: 'metrics' }));
  return { edges: [...configured, ...others], traffic: measured && new Map(measured.map((edge) => [edgeKey(edge), edge])) };
}

/** A wildcard intention replaces the default policy, so without knowing the intentions this says nothing. */
function describeDefault(catchAll: Intention | null | undefined, edge?: LocalEdge) {
  if (catchAll) {
    const result = catchAll.Action === 'allow' ? 'allowed' : 'denied';
    return ` Connections that match no other intention are ${result} by the wildcard intention * → *.`;
  }
  if (catchAll === undefined || !edge) return '';
  return ` Connections that match no intention are ${edge.Intention.DefaultAllow ? 'allowed' : 'denied'}.`;
}

interface GraphProps extends Props {
  summary: Summary;
  peers: ReturnType<typeof usePeerEdges>;
  metrics?: Metrics;
}

function Graph({ service, health, summary, peers, metrics }: GraphProps) {
  const [search, setSearch] = useQueryParam('filter');
  const [limit, setLimit] = useState(edgesPerSide);
  const inbound = collect(summary.Downstreams, peers.downstreams, metrics && (metrics.Downstreams ?? []));
  const outbound = collect(summary.Upstreams, peers.upstreams, metrics && (metrics.Upstreams ?? []));
  const localEdge = summary.Downstreams[0] ?? summary.Upstreams[0];
  if (inbound.edges.length + outbound.edges.length === 0)
    return peers.loading ? (
      <Loading />
    ) : (
      <Empty title="No upstreams or downstreams">
        Services appear here when a proxy names them as upstreams, when intentions allow a transparent proxy to reach them, or
        when an intention names a caller in a peer.
      </Empty>
    );
  const [downstreams, upstreams] = [select(inbound.edges, search), select(outbound.edges, search)];
  const hidden = downstreams.slice(limit).length + upstreams.slice(limit).length;
  const side = { service, empty: search ? 'No matches' : 'None' };
  return (
    <>
      <Search label="Search by service or verdict" value={search} onChange={setSearch} />
      <div class="topology">
        <EdgeList {...side} direction="downstreams" traffic={inbound.traffic} edges={downstreams.slice(0, limit)} />
        <div class="card topology-service">
          <strong>{service}</strong>
          <StatusCounts counts={health} />
          <small>
            {summary.Protocol}
            {summary.TransparentProxy && ' · Transparent proxy'}
          </small>
        </div>
        <EdgeList {...side} direction="upstreams" traffic={outbound.traffic} edges={upstreams.slice(0, limit)} />
      </div>
      {hidden > 0 && <button onClick={() => setLimit(limit * 4)}>Show more ({hidden.toLocaleString()} hidden)</button>}
      <p class="muted">
        {metrics
          ? 'The caller’s proxy measures the traffic of each edge.'
          : 'The graph shows configuration, not measured traffic.'}
        {metrics?.Truncated && ' There are too many edges to show the traffic of all.'}
        {describeDefault(peers.catchAll, localEdge)}
      </p>
    </>
  );
}

/** A service between its downstreams and upstreams. `kind` is empty or "ingress-gateway". */
export function Topology({ kind, ...props }: Props & { kind: string }) {
  const query = useQuery<Summary>(apiPath`/v1/internal/ui/service-topology/${props.service}`, {
    params: { kind, ...withInstanceHealth },
    blocking: true,
    poll: 2000,
  });
  const peers = usePeerEdges(props.service, kind === '');
  const traffic = useQuery<Metrics>(settings.ServiceMetrics ? apiPath`/v1/internal/ui/service-metrics/${props.service}` : null, {
    poll: 10_000,
  });
  // After an error, old rates would pass for current ones.
  const metrics = traffic.error ? undefined : traffic.data;
  if (lacksSummaries(query)) return <ConsulServersNotice missing="the topology" />;
  return (
    <QueryState query={query}>
      {(summary) => (
        <>
          {settings.ServiceMetrics && <ServiceTraffic query={traffic} />}
          <Graph {...props} summary={summary} peers={peers} metrics={metrics} />
          {peers.gaps.map((gap) => (
            <p key={gap} class="muted">
              {gap}
            </p>
          ))}
        </>
      )}
    </QueryState>
  );
}

import { useState } from 'preact/hooks';
import { apiPath } from '../../../api/client';
import { useQuery } from '../../../api/useQuery';
import { useQueryParam } from '../../../app/router';
import { summaryCounts, unhealthyFirst, worst, type Counts } from '../../../catalog/health';
import { StatusCounts } from '../../../catalog/Status';
import { matches, Search } from '../../../components/Form';
import { Empty, QueryState } from '../../../components/States';
import { lacksSummaries, UpgradeNotice } from '../OldServers';
import { EdgeList } from './EdgeList';
import { verdict, type Edge } from './edges';
import './topology.css';

interface Summary {
  Protocol: string;
  TransparentProxy: boolean;
  Upstreams: Edge[];
  Downstreams: Edge[];
}

interface Props {
  service: string;
  health: Counts;
}

const edgesPerSide = 8;

/** Returns the matching edges: denied ones first, then unhealthy ones. */
function select(edges: Edge[], search: string) {
  const found = edges
    .filter((edge) => matches(search, edge.Name, verdict(edge).title))
    .map((edge) => ({ ...edge, status: worst(summaryCounts(edge)) }));
  return unhealthyFirst(found, (edge) => edge.Name).sort((a, b) => verdict(a).rank - verdict(b).rank);
}

function Graph({ service, health, summary }: Props & { summary: Summary }) {
  const [search, setSearch] = useQueryParam('filter');
  const [limit, setLimit] = useState(edgesPerSide);
  const anyEdge = summary.Downstreams[0] ?? summary.Upstreams[0];
  if (!anyEdge)
    return (
      <Empty title="No upstreams or downstreams">
        Services in this datacenter appear here when a proxy names them as upstreams, or when intentions allow a transparent proxy
        to reach them.
      </Empty>
    );
  const [downstreams, upstreams] = [select(summary.Downstreams, search), select(summary.Upstreams, search)];
  const hidden = downstreams.slice(limit).length + upstreams.slice(limit).length;
  const side = { service, empty: search ? 'No matches' : 'None' };
  return (
    <>
      <Search label="Search by service or verdict" value={search} onChange={setSearch} />
      <div class="topology">
        <EdgeList {...side} direction="downstreams" edges={downstreams.slice(0, limit)} />
        <div class="card topology-service">
          <strong>{service}</strong>
          <StatusCounts counts={health} />
          <small>
            {summary.Protocol}
            {summary.TransparentProxy && ' · Transparent proxy'}
          </small>
        </div>
        <EdgeList {...side} direction="upstreams" edges={upstreams.slice(0, limit)} />
      </div>
      {hidden > 0 && <button onClick={() => setLimit(limit * 4)}>Show more ({hidden.toLocaleString()} hidden)</button>}
      <p class="muted">
        The graph shows configuration, not measured traffic. Connections that match no intention are{' '}
        {anyEdge.Intention.DefaultAllow ? 'allowed' : 'denied'}.
      </p>
    </>
  );
}

/** A service between its downstreams and upstreams. `kind` is empty or "ingress-gateway". */
export function Topology({ kind, ...props }: Props & { kind: string }) {
  const query = useQuery<Summary>(apiPath`/v1/internal/ui/service-topology/${props.service}`, {
    params: { kind },
    blocking: true,
    poll: 2000,
  });
  if (lacksSummaries(query)) return <UpgradeNotice missing="the topology" />;
  return <QueryState query={query}>{(summary) => <Graph {...props} summary={summary} />}</QueryState>;
}

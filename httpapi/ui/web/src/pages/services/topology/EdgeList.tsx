import { IfAllowed } from '../../../auth/IfAllowed';
import { summaryCounts } from '../../../catalog/health';
import { kindTitles } from '../../../catalog/names';
import { StatusCounts } from '../../../catalog/Status';
import { Badge } from '../../../components/Badge';
import { count } from '../../../components/format';
import { serviceTitle, sourceTitle } from '../../intentions/intentions';
import { edgeHref, edgeKey, intentionLink, location, verdict, type Direction, type Edge } from './edges';
import { EdgeTraffic, type Traffic } from './Traffic';

const sourceTitles: Record<string, string> = {
  'specific-intention': 'Inferred from an intention',
  'wildcard-intention': 'Inferred from a wildcard intention',
  'default-allow': 'Inferred from the default policy',
  'routing-config': 'Intentions apply to its routing targets',
  'peer-intention': 'Named by an intention',
  metrics: 'Known only from its traffic',
};

function describe({ summary, notImported, Source, Intention }: Edge) {
  const manager = Intention?.ExternalSource;
  return [
    summary && count(summary.InstanceCount, 'instance'),
    notImported && 'No imported instance is visible',
    kindTitles[summary?.Kind ?? ''],
    sourceTitles[Source],
    manager && `Intention managed by ${manager}`,
  ]
    .filter(Boolean)
    .join(' · ');
}

interface Side {
  service: string;
  direction: Direction;
  /** By edgeKey. Undefined if no metrics are loaded. */
  traffic?: Map<string, Traffic>;
}

function EdgeCard({ service, direction, traffic, edge }: Side & { edge: Edge }) {
  const { tone, title } = verdict(edge);
  const link = intentionLink(service, direction, edge);
  return (
    <li class={`card ${tone}`}>
      <div class="row spread">
        <span>
          <a href={edgeHref(edge)}>
            <strong>{serviceTitle(edge.Name)}</strong>
          </a>
          {location(edge) && (
            <>
              {' '}
              <Badge tone="info">{location(edge)}</Badge>
            </>
          )}
        </span>
        {edge.summary && (
          <StatusCounts counts={summaryCounts(edge.summary)} unit={edge.summary.InstanceHealth ? undefined : 'check'} />
        )}
      </div>
      <small>{describe(edge)}</small>
      {traffic && <EdgeTraffic traffic={traffic.get(edgeKey(edge))} />}
      <div class="row spread">
        <Badge tone={tone}>{title}</Badge>
        {link && (
          <IfAllowed to={[['intention', 'write', link.intention.DestinationName]]}>
            <a
              class="button small"
              href={link.href}
              aria-label={`${link.title} from ${sourceTitle(link.intention)} to ${serviceTitle(link.intention.DestinationName)}`}
            >
              {link.title}
            </a>
          </IfAllowed>
        )}
      </div>
    </li>
  );
}

/** One side of the graph. All cards have the same height, so the curves need no measuring. */
export function EdgeList({ edges, empty, ...side }: Side & { edges: Edge[]; empty: string }) {
  const title = side.direction === 'upstreams' ? 'Upstreams' : 'Downstreams';
  const middle = edges.length / 2;
  return (
    <>
      <h2 class={side.direction}>{title}</h2>
      <div class={`topology-side ${side.direction}`}>
        {edges.length === 0 ? (
          <p class="empty muted">{empty}</p>
        ) : (
          <>
            <ul aria-label={title}>
              {edges.map((edge) => (
                <EdgeCard key={edgeKey(edge)} edge={edge} {...side} />
              ))}
            </ul>
            <svg viewBox={`0 0 1 ${edges.length}`} preserveAspectRatio="none" aria-hidden="true">
              {edges.map((edge, i) => (
                <path
                  key={edgeKey(edge)}
                  class={verdict(edge).tone}
                  d={`M0 ${i + 0.5}h.1C.5 ${i + 0.5} .5 ${middle} .9 ${middle}H1`}
                />
              ))}
            </svg>
          </>
        )}
      </div>
    </>
  );
}

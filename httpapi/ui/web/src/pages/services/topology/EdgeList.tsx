import { href } from '../../../app/router';
import { IfAllowed } from '../../../auth/IfAllowed';
import { summaryCounts } from '../../../catalog/health';
import { kindTitles } from '../../../catalog/names';
import { StatusCounts } from '../../../catalog/Status';
import { Badge } from '../../../components/Badge';
import { count } from '../../../components/format';
import { intentionLink, isVirtual, verdict, type Direction, type Edge } from './edges';

const sourceTitles: Record<string, string> = {
  'specific-intention': 'Inferred from an intention',
  'wildcard-intention': 'Inferred from a wildcard intention',
  'default-allow': 'Inferred from the default policy',
};

function describe(edge: Edge) {
  if (isVirtual(edge)) return 'Intentions apply to its routing targets';
  const manager = edge.Intention.ExternalSource;
  return [
    count(edge.InstanceCount, 'instance'),
    kindTitles[edge.Kind ?? ''],
    sourceTitles[edge.Source],
    manager && `Intention managed by ${manager}`,
  ]
    .filter(Boolean)
    .join(' · ');
}

interface Side {
  service: string;
  direction: Direction;
}

function EdgeCard({ service, direction, edge }: Side & { edge: Edge }) {
  const { tone, title } = verdict(edge);
  const [source, destination] = direction === 'upstreams' ? [service, edge.Name] : [edge.Name, service];
  const link = intentionLink(source, destination, edge.Intention);
  return (
    <li class={`card ${tone}`}>
      <div class="row spread">
        <a href={href('services', edge.Name, isVirtual(edge) ? 'routing' : 'topology')}>
          <strong>{edge.Name}</strong>
        </a>
        {!isVirtual(edge) && <StatusCounts counts={summaryCounts(edge)} unit="check" />}
      </div>
      <small>{describe(edge)}</small>
      <div class="row spread">
        <Badge tone={tone}>{title}</Badge>
        {!isVirtual(edge) && (
          <IfAllowed to={[['intention', 'write', destination]]}>
            <a class="button small" href={link.href} aria-label={`${link.title} from ${source} to ${destination}`}>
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
                <EdgeCard key={edge.Name} edge={edge} {...side} />
              ))}
            </ul>
            <svg viewBox={`0 0 1 ${edges.length}`} preserveAspectRatio="none" aria-hidden="true">
              {edges.map((edge, i) => (
                <path
                  key={edge.Name}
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

import { withParams } from '../../../api/client';
import { href, hrefIn, route } from '../../../app/router';
import { serviceHref } from '../../../catalog/names';
import type { ServiceSummary } from '../../../catalog/types';
import { slug, type Intention } from '../../intentions/intentions';

export interface Decision {
  DefaultAllow: boolean;
  Allowed: boolean;
  HasPermissions: boolean;
  /** The deciding intention names both services. */
  HasExact: boolean;
  ExternalSource: string;
}

/** An upstream or downstream in /v1/internal/ui/service-topology. */
export interface LocalEdge extends ServiceSummary {
  Source: string;
  Intention: Decision;
}

/** The service at the other end of an edge. */
export interface EdgeName {
  Name: string;
  Peer?: string;
  Datacenter?: string;
}

/** A card of the graph. */
export interface Edge extends EdgeName {
  /** A source of the topology endpoint, or `peer-upstream`, `peer-intention` or `metrics`. */
  Source: string;
  /** Missing if this datacenter knows no instances of the service. */
  summary?: ServiceSummary;
  /** The peer exports no instance of this upstream, or ACLs hide it. */
  notImported?: boolean;
  /** Missing if the verdict is unknown. */
  Intention?: Partial<Decision>;
  /** The intention that decides the calls from a peer. */
  deciding?: Intention;
}

export type Direction = 'downstreams' | 'upstreams';

/** A service that only routing config defines has no verdict, because intentions apply to its targets. */
export const isVirtual = (edge: Edge) => edge.Source === 'routing-config';

export function fromLocal(local: LocalEdge): Edge {
  const edge = { Name: local.Name, Source: local.Source };
  return isVirtual(edge) ? edge : { ...edge, summary: local, Intention: local.Intention };
}

/** Names the peer or the other datacenter. It is empty for a local service. */
export function location({ Peer, Datacenter }: EdgeName) {
  if (Peer) return `Peer ${Peer}`;
  return Datacenter && Datacenter !== route.value.dc ? `Datacenter ${Datacenter}` : '';
}

export const edgeKey = (edge: EdgeName) => JSON.stringify([edge.Name, location(edge)]);

/** A caller in a peer, and an upstream that is not imported, lead to the peering. */
export function edgeHref(edge: Edge) {
  if (edge.Peer) return edge.summary ? serviceHref(edge.Name, edge.Peer) : href('peers', edge.Peer);
  return hrefIn(edge.Datacenter || route.value.dc, 'services', edge.Name, isVirtual(edge) ? 'routing' : 'topology');
}

/** `rank` sorts the edges that need attention first. */
export function verdict(edge: Edge) {
  if (isVirtual(edge)) return { rank: 2, tone: 'neutral', title: 'Routed' } as const;
  if (edge.Source === 'peer-upstream') return { rank: 1, tone: 'neutral', title: 'The peer’s intentions decide' } as const;
  if (!edge.Intention) return { rank: 2, tone: 'neutral', title: 'Measured' } as const;
  if (edge.Intention.HasPermissions) return { rank: 1, tone: 'info', title: 'L7 permissions' } as const;
  if (edge.Intention.Allowed) return { rank: 1, tone: 'passing', title: 'Allowed' } as const;
  return { rank: 0, tone: 'critical', title: 'Denied' } as const;
}

/** Links to the intention between two services, or to a new one, which takes precedence over wildcards. */
export function intentionLink(service: string, direction: Direction, edge: Edge) {
  const [source, destination] = direction === 'upstreams' ? [service, edge.Name] : [edge.Name, service];
  const intention = edge.deciding ?? { SourceName: source, DestinationName: destination };
  const wildcard = intention.SourceName === '*' || intention.DestinationName === '*';
  if (edge.deciding || edge.Intention?.HasExact)
    return {
      intention,
      title: wildcard ? 'Edit wildcard intention' : 'Edit intention',
      href: href('intentions', slug(intention)),
    };
  if (edge.Intention)
    return { intention, title: 'Create intention', href: withParams(href('intentions', 'create'), { source, destination }) };
}

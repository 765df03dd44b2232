import { withParams } from '../../../api/client';
import { href } from '../../../app/router';
import type { ServiceSummary } from '../../../catalog/types';
import { slug } from '../../intentions/intentions';

export interface Decision {
  DefaultAllow: boolean;
  Allowed: boolean;
  HasPermissions: boolean;
  /** The deciding intention names both services. */
  HasExact: boolean;
  ExternalSource: string;
}

/** An upstream or downstream in /v1/internal/ui/service-topology. */
export interface Edge extends ServiceSummary {
  Source: string;
  Intention: Decision;
}

export type Direction = 'downstreams' | 'upstreams';

/** A service that only routing config defines has no verdict, because intentions apply to its targets. */
export const isVirtual = (edge: Edge) => edge.Source === 'routing-config';

/** `rank` sorts the edges that need attention first. */
export function verdict(edge: Edge) {
  if (isVirtual(edge)) return { rank: 2, tone: 'neutral', title: 'Routed' } as const;
  if (edge.Intention.HasPermissions) return { rank: 1, tone: 'info', title: 'L7 permissions' } as const;
  if (edge.Intention.Allowed) return { rank: 1, tone: 'passing', title: 'Allowed' } as const;
  return { rank: 0, tone: 'critical', title: 'Denied' } as const;
}

/** Links to the intention between two services, or to a new one, which takes precedence over wildcards. */
export function intentionLink(source: string, destination: string, decision: Decision) {
  if (decision.HasExact)
    return { title: 'Edit intention', href: href('intentions', slug({ SourceName: source, DestinationName: destination })) };
  return { title: 'Create intention', href: withParams(href('intentions', 'create'), { source, destination }) };
}

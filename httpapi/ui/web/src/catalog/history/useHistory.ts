import { useMemo } from 'preact/hooks';
import type { Params } from '../../api/client';
import { leaderless } from '../../api/outage';
import { useQuery } from '../../api/useQuery';
import { eventTime, historyPath, toHistory, type HealthEvent } from './events';

/** The largest page that the endpoint returns. */
const limit = 1000;

/** Follows the first page of a query. `events` is undefined while loading, after an error, and without parameters. */
function useEvents(params: Params | undefined) {
  const { data, error, nextCursor } = useQuery<HealthEvent[]>(params ? historyPath : null, { params, blocking: true });
  return { events: error ? undefined : data, truncated: Boolean(nextCursor) };
}

/**
 * Reads the newest page of events. One flapping check can fill it, so it then also reads what the other timelines need to reach
 * further back: the latest event of each check, and the deregistrations.
 */
function useScope(scope: Params | undefined, on?: string[]) {
  const { events: newest, truncated } = useEvents(scope && { ...scope, limit });
  const { events: latest } = useEvents(truncated && on?.length !== 0 ? { ...scope, latest: true, on } : undefined);
  const { events: removed, truncated: moreRemoved } = useEvents(truncated ? { ...scope, type: 'deregister', limit } : undefined);
  return useMemo(() => {
    if (!newest) return undefined;
    const oldest = !truncated ? undefined : !removed ? newest.at(-1) : moreRemoved ? removed.at(-1) : undefined;
    return { responses: [newest, removed ?? [], latest ?? []], loadedSince: oldest ? eventTime(oldest) : -Infinity };
  }, [newest, truncated, latest, removed, moreRemoved]);
}

interface Scope {
  /** Selects the events of a service, which include those of its nodes' checks. */
  service?: string;
  node?: string;
  /** The name of the sidecar proxies of `service`. */
  sidecar?: string;
  /** The nodes of the instances of `service` that the page shows. */
  on?: string[];
}

/**
 * Follows the history of everything on a page, with a number of requests that does not depend on the number of instances.
 * The result is undefined while it is loading, turned off or possibly out of date.
 */
export function useHistory({ service, node, sidecar, on }: Scope) {
  const own = useScope(service || node ? { service, node } : undefined, on);
  const proxy = useScope(sidecar ? { service: sidecar, node } : undefined, on);
  const history = useMemo(() => {
    if (!own || (sidecar && !proxy)) return undefined;
    return toHistory([...own.responses, ...(proxy?.responses ?? [])], Math.max(own.loadedSince, proxy?.loadedSince ?? -Infinity));
  }, [own, proxy, sidecar]);
  return leaderless.value ? undefined : history;
}

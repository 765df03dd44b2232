export const historyPath = '/v1/health/history';

/** An event of a check, or without CheckID of an instance, or without ServiceID too of a node. */
export interface HealthEvent {
  Index: number;
  Time: string;
  Type: 'transition' | 'register' | 'deregister';
  Node: string;
  ServiceID: string;
  ServiceName: string;
  CheckID: string;
  CheckName: string;
  /** Empty when a check is registered. */
  From: string;
  /** Empty when a check is deregistered. */
  To: string;
  Output: string;
}

export interface History {
  /** Oldest first. */
  events: HealthEvent[];
  /** The same events by ownerKey. */
  byOwner: Map<string, HealthEvent[]>;
  /** Deregistrations before this time were not all loaded. It is -Infinity if they were. */
  loadedSince: number;
}

/** Identifies an instance, or with an empty service ID a node. The catalog ignores case. */
export const ownerKey = (node: string, serviceID: string) => `${node}\n${serviceID}`.toLowerCase();

export const eventKey = (e: HealthEvent) => [e.Index, e.Type, e.Node, e.ServiceID, e.CheckID, e.To].join('\n');

export const eventTime = (event: HealthEvent) => Date.parse(event.Time);

/** Merges responses, which are newest first and can overlap. */
export function toHistory(responses: HealthEvent[][], loadedSince = -Infinity): History {
  const distinct = new Map(responses.flatMap((events) => events.toReversed()).map((event) => [eventKey(event), event]));
  const events = [...distinct.values()].sort((a, b) => a.Index - b.Index);
  return { events, byOwner: Map.groupBy(events, (event) => ownerKey(event.Node, event.ServiceID)), loadedSince };
}

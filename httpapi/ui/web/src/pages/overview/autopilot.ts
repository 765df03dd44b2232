import { APIError } from '../../api/client';
import { leaderless } from '../../api/outage';
import { useQuery, type Query } from '../../api/useQuery';

export interface Server {
  ID: string;
  Name: string;
  Address: string;
  Status: string;
  NodeStatus: string;
  Healthy: boolean;
  LastIndex: number;
  LastContact: string;
  RedundancyZone?: string;
}

/** The response of /v1/operator/autopilot/state. */
export interface AutopilotState {
  Healthy: boolean;
  FailureTolerance: number;
  Leader: string;
  Servers: Record<string, Server>;
}

const pollInterval = 4000;

export const leaderIndex = (state: AutopilotState) => state.Servers[state.Leader]?.LastIndex ?? 0;

/** Returns the number of Raft entries by which a server trails the leader. */
export const lag = (state: AutopilotState, server: Server) => Math.max(0, leaderIndex(state) - server.LastIndex);

/**
 * Polls the state of the servers. That request fails only after a long wait, so the result is an error at once if there is no leader,
 * or if it is among the `unreachable` servers.
 */
export function useAutopilot(unreachable: string[]): Query<AutopilotState> {
  const query = useQuery<AutopilotState>('/v1/operator/autopilot/state', { poll: pollInterval, stopIfDenied: true });
  if (query.error?.status) return query;
  if (leaderless.value) return { error: new APIError(500, 'The datacenter has no leader.') };
  const leader = query.data?.Servers[query.data.Leader]?.Name;
  // The agent can still get the state through another server, if only its own path to the leader is broken.
  const outdated = Date.now() - (query.updated ?? 0) > pollInterval + 1000;
  if (leader && outdated && unreachable.includes(leader))
    return { error: new APIError(500, `The leader ${leader} is unreachable.`) };
  return query;
}

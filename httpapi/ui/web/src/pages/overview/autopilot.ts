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

export const leaderIndex = (state: AutopilotState) => state.Servers[state.Leader]?.LastIndex ?? 0;

/** Returns the number of Raft entries by which a server trails the leader. */
export const lag = (state: AutopilotState, server: Server) => Math.max(0, leaderIndex(state) - server.LastIndex);

/** Polls the state of the servers. Without a leader that request fails only after a long wait, so the result is an error at once. */
export function useAutopilot(): Query<AutopilotState> {
  const query = useQuery<AutopilotState>('/v1/operator/autopilot/state', { poll: 4000, stopIfDenied: true });
  if (!leaderless.value || query.error?.status) return query;
  return { error: new APIError(500, 'The datacenter has no leader.') };
}

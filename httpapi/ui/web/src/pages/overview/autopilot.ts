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

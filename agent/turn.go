package agent

import (
	"context"

	"lictor/raftstore/autopilot"
)

// awaitTurn is autopilot.Service.AwaitTurn for any agent. A client agent needs no turn, nor does a server that is already stopping.
func (a *Agent) awaitTurn(ctx context.Context, how autopilot.Stop) (release func(), err error) {
	if a.server == nil || a.pools.leaving.Load() || a.restart.isAccepted() {
		return func() {}, nil
	}
	return a.server.AwaitTurn(ctx, how)
}

// markStopping makes the other voters wait for this agent, also if it has not waited for a turn.
func (a *Agent) markStopping() {
	if a.server != nil {
		a.server.MarkStopping()
	}
}

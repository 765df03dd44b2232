package agent

import (
	"context"
	"errors"
	"time"

	"lictor/internal/rpc"
	"lictor/internal/state"
	"lictor/raftstore"
)

// readyTimeout keeps a readiness check within a probe's usual timeout.
const readyTimeout = 2 * time.Second

// Ready implements httpapi.Process. A client agent is ready while it reaches a server that knows a leader.
func (p process) Ready(ctx context.Context, voter, leaderless bool) error {
	if p.restart.isAccepted() { // "lictor restart" must not mistake this agent for its successor
		return errRestarting
	}
	if err := p.address.err(); err != nil {
		return err
	}
	err := p.checkCaughtUp(ctx, voter)
	if p.server == nil || !leaderless {
		return err
	}
	if err == nil {
		p.wasReady.Store(true)
		return nil
	}
	// A server that has just started has no leader either, but its data may be incomplete.
	if p.wasReady.Load() && p.Cfg.DNS.Config.AllowStale && lacksLeader(err, p.server.Raft.Status()) {
		return nil
	}
	return err
}

// lacksLeader reports whether a readiness check failed because no leader responds. Raft remembers a dead leader for several seconds.
func lacksLeader(err error, s raftstore.Status) bool {
	if errors.Is(err, context.DeadlineExceeded) {
		return s.Silence >= readyTimeout
	}
	return errors.Is(err, state.ErrNoLeader) || (!s.KnownLeader && !s.HearsLeader)
}

func (p process) checkCaughtUp(ctx context.Context, voter bool) error {
	ctx, cancel := context.WithTimeout(ctx, readyTimeout)
	defer cancel()
	if p.server == nil && voter {
		return errors.New("this agent is not a server")
	}
	if p.server != nil {
		if err := p.server.Raft.Ready(ctx, voter); err != nil {
			return err
		}
	}
	// The leader is also hidden while the cluster awaits its restore.
	leader, err := raftstore.LeaderMethod.Call(ctx, p.caller, rpc.Header{}, &struct{}{})
	if err == nil && leader == "" {
		return state.ErrNoLeader
	}
	return err
}

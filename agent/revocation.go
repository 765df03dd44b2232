package agent

import (
	"context"
	"time"

	"lictor/gossip"
	"lictor/gossip/userevent"
	"lictor/internal/acl"
	aclstore "lictor/internal/acl/store"
	"lictor/internal/mesh/ca"
	"lictor/internal/state"
	"lictor/raftstore/autopilot"
)

// aclBarrier applies the committed log before a server authorizes an RPC that it answers itself and that has no read barrier
// of its own. Without it, a follower would accept a token whose revocation the leader has already acknowledged.
func (s *server) aclBarrier(ctx context.Context, method, token string) error {
	if !s.agent.cfg.ACL.Enabled {
		return nil
	}
	switch method {
	case userevent.FireMethod.Name:
		if token == "" { // the anonymous token cannot be revoked
			return s.syncACLs(ctx, true)
		}
		// An event runs handlers on other nodes, so the token must be confirmed by a leader.
		_, err := (&held{s.node, s}).Fresh(ctx, state.ReadOptions{})
		return err
	case gossip.KeyringMethod.Name, ca.SignMethod.Name:
		return s.syncACLs(ctx, true)
	case aclstore.ResolveMethod.Name, aclstore.ResolveGlobalMethod.Name, aclstore.ExplainMethod.Name, autopilot.GetConfigMethod.Name:
		return s.syncACLs(ctx, false)
	}
	return nil
}

// agentACLBarrier is aclBarrier for the HTTP endpoints that an agent authorizes itself. The recovery token never waits.
func (a *Agent) agentACLBarrier(ctx context.Context, token string, write bool) error {
	if !a.cfg.ACL.Enabled || a.server == nil || a.isRecoveryToken(token) {
		return nil
	}
	return a.server.syncACLs(ctx, write)
}

// syncACLs waits for the committed log. If that fails, reads use the local ACL state, so an outage can be diagnosed. Writes
// fail if the server lags behind a live leader. With no leader they follow acl.down_policy, because ending an outage takes
// writes such as join, force-leave and reload.
func (s *server) syncACLs(ctx context.Context, write bool) error {
	start := time.Now()
	if caughtUp(ctx, s.node) {
		return nil
	}
	if err := ctx.Err(); err != nil || !write { // a caller must not skip the barrier by closing its connection
		return err
	}
	meta, err := s.node.Fresh(ctx, state.ReadOptions{Consistency: state.Stale})
	lagging := !s.node.Leads() && meta.KnownLeader && meta.LastContact < time.Since(start)
	if lagging || s.agent.cfg.ACL.DownPolicy == acl.DownDeny {
		return state.ErrNoLeader
	}
	return err
}

package server

import (
	"context"
	"time"

	"lictor/gossip"
	"lictor/gossip/userevent"
	"lictor/internal/acl"
	aclstore "lictor/internal/acl/store"
	"lictor/internal/mesh/ca"
	"lictor/internal/rpc"
	"lictor/internal/state"
	"lictor/internal/top"
	"lictor/raftstore"
	"lictor/raftstore/autopilot"
)

// ErrNotReplayed is returned by a server that cannot verify a token yet. Consul's clients retry on the text of state.ErrNoLeader.
var ErrNotReplayed = rpc.Errorf(rpc.NoLeader, "%s (this server has not caught up since it started and cannot verify ACL tokens; "+
	"for agent endpoints, use the agent recovery token)", state.ErrNoLeader)

// aclBarrier applies the committed log before a server authorizes an RPC that it answers itself and that has no read barrier
// of its own. Without it, a follower would accept a token whose revocation the leader has already acknowledged.
func (s *Server) aclBarrier(ctx context.Context, method, token string) error {
	if !s.Settings.ACL.Enabled {
		return nil
	}
	switch method {
	case userevent.FireMethod.Name:
		if token == "" { // the anonymous token cannot be revoked
			return s.SyncACLs(ctx, true)
		}
		// An event runs handlers on other nodes, so the token must be confirmed by a leader.
		_, err := (&holdingLog{s.Raft, s}).ReadBarrier(ctx, state.ReadOptions{})
		return err
	case top.Method.Name:
		return s.topBarrier(ctx)
	case gossip.KeyringMethod.Name, ca.SignMethod.Name:
		return s.SyncACLs(ctx, true)
	case aclstore.ResolveMethod.Name, aclstore.ResolveGlobalMethod.Name, aclstore.ExplainMethod.Name, autopilot.GetConfigMethod.Name:
		if err := s.SyncACLs(ctx, false); err != nil || s.Raft.Replayed() {
			return err
		}
		return ErrNotReplayed // the caller would cache outdated permissions, even for the anonymous token
	}
	return nil
}

// SyncACLs waits for the committed log. If that fails, reads use the local ACL state, so an outage can be diagnosed. Writes
// fail if the server lags behind a live leader. With no leader they follow acl.down_policy, because ending an outage takes
// writes such as join, force-leave and reload.
func (s *Server) SyncACLs(ctx context.Context, write bool) error {
	start := time.Now()
	if CaughtUp(ctx, s.Raft) {
		return nil
	}
	if err := ctx.Err(); err != nil || !write { // a caller must not skip the barrier by closing its connection
		return err
	}
	meta := s.Raft.Contact()
	lagging := !s.Raft.IsLeader() && meta.KnownLeader && meta.LastContact < time.Since(start)
	if lagging || s.Settings.ACL.DownPolicy == acl.DownDeny {
		return state.ErrNoLeader
	}
	return nil
}

// CaughtUp waits until the committed log is applied locally and reports whether that succeeded.
func CaughtUp(ctx context.Context, node *raftstore.Node) bool {
	ctx, cancel := context.WithTimeout(ctx, readIndexTimeout)
	defer cancel()
	_, err := node.ReadBarrier(ctx, state.ReadOptions{})
	return err == nil
}

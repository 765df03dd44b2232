package server

import (
	"context"
	"errors"
	"time"

	"lictor/catalog"
	"lictor/internal/acl"
	"lictor/internal/retry"
	"lictor/internal/rpc"
	"lictor/internal/state"
	"lictor/internal/view"
	"lictor/raftstore"
)

// ErrNotReplayed is returned by a server that cannot verify a token yet. Consul's clients retry on the text of state.ErrNoLeader.
var ErrNotReplayed = rpc.Errorf(rpc.NoLeader, "%s (this server has not caught up since it started and cannot verify this ACL token; "+
	"start the other servers, or run lictor troubleshoot leader and lictor join on a server with a valid token or with its acl.tokens.agent_recovery)",
	state.ErrNoLeader)

type logPreviewKey struct{}

// AllowLogPreview marks a request that serves no replicated state. A restarted server without a leader may authorize it with the
// ACL changes in its own log, so that an operator can diagnose and end the outage.
func AllowLogPreview(ctx context.Context) context.Context {
	return context.WithValue(ctx, logPreviewKey{}, true)
}

// AllowsLogPreview reports whether ctx comes from AllowLogPreview.
func AllowsLogPreview(ctx context.Context) bool { return ctx.Value(logPreviewKey{}) != nil }

// leaderPollInterval is how often RestartedWithoutLeader checks for a leader.
const leaderPollInterval = 50 * time.Millisecond

// RestartedWithoutLeader reports whether a server has not caught up since it started and no leader is in contact with it. After a
// start or a recent contact, it waits long enough for a leader to make itself known.
func RestartedWithoutLeader(ctx context.Context, node *raftstore.Node) bool {
	ctx, cancel := context.WithTimeout(ctx, maxLeaderSilence+2*leaderPollInterval)
	defer cancel()
	for !node.Replayed() {
		if node.Contact().LastContact > maxLeaderSilence {
			return true
		}
		if retry.Sleep(ctx, leaderPollInterval) != nil {
			return false
		}
	}
	return false
}

// aclBarrier runs the rpc.Barrier that a request declares.
func (s *Server) aclBarrier(ctx context.Context, r *request) error {
	if !s.Settings.ACL.Enabled {
		return nil
	}
	switch r.traits.Barrier {
	case rpc.LeaderBarrier:
		if r.Token == "" { // the anonymous token cannot be revoked
			return s.SyncACLs(ctx, r.Token, true)
		}
		_, err := (&holdingLog{s.Raft, s}).ReadBarrier(ctx, state.ReadOptions{})
		return err
	case rpc.BriefBarrier:
		limited, cancel := context.WithTimeout(ctx, briefBarrierTimeout)
		defer cancel()
		CaughtUp(limited, s.Raft) // otherwise the local ACL state decides, as in SyncACLs
		return ctx.Err()
	case rpc.WriteBarrier:
		return s.SyncACLs(ctx, r.Token, true)
	case rpc.ReadBarrier:
		if err := s.refuseIfStalled(rpc.Header{}); err != nil {
			return err
		}
		if err := s.SyncACLs(ctx, r.Token, false); err != nil || s.Raft.Replayed() {
			return err
		}
		return ErrNotReplayed // the caller would cache outdated permissions, even for the anonymous token
	}
	return nil
}

// briefBarrierTimeout limits rpc.BriefBarrier, whose methods must answer quickly during an outage.
const briefBarrierTimeout = 500 * time.Millisecond

// SyncACLs waits for the committed log. If that fails, reads use the local ACL state, so an outage can be diagnosed. Writes
// fail if the server lags behind a live leader. With no leader they follow acl.down_policy, because ending an outage takes
// writes such as join, force-leave and reload.
//
// A stalled server applies no revocation. It refuses writes, and for a read asks another server whether the token still exists.
func (s *Server) SyncACLs(ctx context.Context, token string, write bool) error {
	if !write && s.refuseIfStalled(rpc.Header{}) != nil {
		err := view.Barrier(ctx, s.Views, catalog.NodeQuery, rpc.Header{Token: token}, catalog.OnNode{Node: s.Settings.Node.Name})
		if errors.Is(err, acl.ErrNotFound) {
			return err
		}
	}
	start := time.Now()
	if CaughtUp(ctx, s.Raft) {
		return nil
	}
	if err := ctx.Err(); err != nil || !write { // a caller must not skip the barrier by closing its connection
		return err
	}
	if err := s.refuseIfStalled(rpc.Header{}); err != nil {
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

package server

import (
	"cmp"
	"context"
	"errors"
	"time"

	"lictor/catalog"
	"lictor/internal/acl"
	"lictor/internal/rpc"
	"lictor/internal/state"
	"lictor/internal/view"
	"lictor/raftstore"
)

// ErrNotReplayed is returned by a server that cannot verify a token yet. Consul's clients retry on the text of state.ErrNoLeader.
var ErrNotReplayed = rpc.Errorf(rpc.NoLeader, "%s (this server has not caught up since it started and cannot verify this ACL token; "+
	"start the other servers, or run lictor troubleshoot leader and lictor join on a server with a valid token or with its recovery token, "+
	"which is acl.tokens.agent_recovery or the output of lictor cluster recovery-token)",
	state.ErrNoLeader)

// aclsEnabled reports whether this server resolves tokens now.
func (s *Server) aclsEnabled() bool { return s.Settings.ACL.Enabled || s.InheritsDeny() }

// barrier runs the rpc.Barrier that a request declares.
func (p *replica) barrier(ctx context.Context, r *request) error {
	if r.traits.Barrier == rpc.OwnBarrier && (r.peer != nil || r.demand.Remote) {
		return p.Require(raftstore.Need{Use: raftstore.UseAdmission})
	}
	if !p.aclsEnabled() {
		return nil
	}
	switch r.traits.Barrier {
	case rpc.LeaderBarrier:
		if r.Token == "" { // the anonymous token cannot be revoked
			return p.syncForWrite(ctx)
		}
		_, err := p.ReadBarrier(ctx, state.ReadOptions{})
		return err
	case rpc.BriefBarrier:
		limited, cancel := context.WithTimeout(ctx, briefBarrierTimeout)
		defer cancel()
		CaughtUp(limited, p.Node) // otherwise the local ACL state decides
		return ctx.Err()
	case rpc.WriteBarrier:
		return p.syncForWrite(ctx)
	case rpc.ReadBarrier:
		return p.syncForPermissions(ctx)
	}
	return nil
}

// briefBarrierTimeout limits rpc.BriefBarrier, whose methods must answer quickly during an outage.
const briefBarrierTimeout = 500 * time.Millisecond

// syncForWrite waits for the committed log before a write outside Raft is authorized. Without a leader, acl.down_policy decides.
func (p *replica) syncForWrite(ctx context.Context) error {
	start := time.Now()
	if CaughtUp(ctx, p.Node) {
		return nil
	}
	// A caller must not skip the barrier by closing its connection.
	err := cmp.Or(ctx.Err(), p.Require(raftstore.Need{Use: raftstore.UseAgentWrite, Waited: time.Since(start)}))
	if err == nil && p.settings.ACL.DownPolicy == acl.DownDeny {
		return state.ErrNoLeader
	}
	return err
}

// syncForPermissions waits for the committed log before a caller gets permissions, even those of the anonymous token.
func (p *replica) syncForPermissions(ctx context.Context) error {
	if err := p.Require(raftstore.Need{Use: raftstore.UseAdmission}); err != nil || CaughtUp(ctx, p.Node) {
		return err
	}
	if err := ctx.Err(); err != nil {
		return err
	}
	return ExplainUnverified(p.Node, p.Require(raftstore.Need{Use: raftstore.UsePermissions}))
}

// ExplainUnverified replaces a failure to verify a token with ErrNotReplayed, if the server's restart is the cause.
func ExplainUnverified(node *raftstore.Node, err error) error {
	if err != nil && node.Decide(raftstore.UseToken) != raftstore.Serve {
		return ErrNotReplayed
	}
	return err
}

// SyncACLs is the barrier of the endpoints that the agent authorizes itself. If the committed log is unavailable, reads use the local
// ACL state, so that an outage can be diagnosed. A stalled server first asks another one whether the token still exists.
func (s *Server) SyncACLs(ctx context.Context, token string, write bool) error {
	if write {
		return s.replica.syncForWrite(ctx)
	}
	if s.Raft.Decide(raftstore.UseAdmission) == raftstore.Refuse {
		err := view.Barrier(ctx, s.Views, catalog.NodeQuery, rpc.Header{Token: token}, catalog.OnNode{Node: s.Settings.Node.Name})
		if errors.Is(err, acl.ErrNotFound) {
			return err
		}
	}
	if CaughtUp(ctx, s.Raft) {
		return nil
	}
	return ctx.Err()
}

// CaughtUp waits until the committed log is applied locally and reports whether that succeeded.
func CaughtUp(ctx context.Context, node *raftstore.Node) bool {
	ctx, cancel := context.WithTimeout(ctx, readIndexTimeout)
	defer cancel()
	_, err := node.ReadBarrier(ctx, state.ReadOptions{})
	return err == nil
}

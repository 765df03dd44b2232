package server

import (
	"context"
	"errors"
	"fmt"
	"io"
	"sync/atomic"
	"time"

	"lictor/catalog"
	"lictor/internal/acl"
	"lictor/internal/rpc"
	"lictor/internal/state"
	"lictor/kv"
	"lictor/raftstore"
)

// ErrAwaitingRestore is returned by a server with await_restore. Consul's clients retry on the text of state.ErrNoLeader.
var ErrAwaitingRestore = rpc.Errorf(rpc.NoLeader, "%s (await_restore is set and no snapshot has been restored yet)", state.ErrNoLeader)

// Populated reports whether the state descends from a restored snapshot, or has keys or services. A cluster that awaits a
// restore can write neither, so they mean that await_restore was added to a cluster in use.
func Populated(node *raftstore.Node) bool {
	tx := node.DB().ReadUnwatched()
	if tx.Restored() > 0 || tx.Changed(kv.Entries.Name()) > 0 {
		return true
	}
	services, _ := catalog.ServiceNames(tx)
	return len(services) > 0
}

// restoreGate implements await_restore. Every RPC, query and stream resolves a token first, with or without ACLs, so the gate
// wraps the token resolver.
type restoreGate struct {
	node    *raftstore.Node
	enabled bool
	ungated ResolveFunc
	opened  atomic.Pointer[time.Time] // when Populated was first seen to be true
	waited  atomic.Bool               // the gate has been closed since the server started
	initial atomic.Bool               // set while RestoreInitial runs
}

func (g *restoreGate) closed() bool {
	if !g.enabled || g.opened.Load() != nil {
		return false
	}
	if !Populated(g.node) {
		g.waited.Store(true)
		return true
	}
	now := time.Now()
	g.opened.CompareAndSwap(nil, &now)
	return false
}

func (g *restoreGate) resolve(ctx context.Context, token string) (acl.Authorizer, error) {
	if g.closed() {
		return nil, ErrAwaitingRestore
	}
	return g.ungated(ctx, token)
}

// explainRestore adds the remedy if a restore failed because the empty cluster does not know its token. The code stays the same.
func (g *restoreGate) explainRestore(err error) error {
	if refused := errors.Is(err, ErrAwaitingRestore) || rpc.CodeOf(err) == rpc.PermissionDenied; !refused || !g.closed() {
		return err
	}
	return fmt.Errorf("%w; to restore into this empty cluster, set acl.tokens.initial_management on every server, restart them and use that token", err)
}

// whenOpen delays a leader task that must not see the empty state.
func (g *restoreGate) whenOpen(task func(context.Context)) func(context.Context) {
	return func(ctx context.Context) {
		// A restore fires every watch on the old state, even an empty one.
		for tx := g.node.DB().Read(); g.closed(); tx = g.node.DB().Read() {
			if tx.Watch().Wait(ctx) != nil {
				return
			}
		}
		task(ctx)
	}
}

// AwaitingRestore reports whether await_restore is set and the server has no restored state yet.
func (s *Server) AwaitingRestore() bool { return s.gate.closed() }

// inCutover implements federation.Config.InCutover. A snapshot does not say whether a primary datacenter was federated, so its
// servers wait for the WAN as long as they wait for clients.
func (s *Server) inCutover() bool {
	if !s.Settings.Server.AwaitRestore {
		return false
	}
	if s.gate.closed() || s.Settings.Primary() != "" {
		return true
	}
	return s.gate.waited.Load() && time.Since(*s.gate.opened.Load()) < rejoinGracePeriod
}

// ExpectServers implements httpapi.Config.ExpectServers.
func (s *Server) ExpectServers(n int) error {
	hasState, err := s.Raft.HasState()
	if err != nil {
		return err
	}
	if hasState || !s.AwaitingRestore() {
		return rpc.Errorf(rpc.Conflict, "bootstrap refused: this server already belongs to a cluster, or await_restore is not set")
	}
	if s.bootstrapper.override.Swap(int64(n)) != int64(n) && n != s.bootstrapper.configured {
		s.Log.Info("overriding bootstrap_expect until the agent restarts", "servers", n, "configured", s.bootstrapper.configured)
	}
	return nil
}

// RestoreInitial implements httpapi.InitialRestorer.
func (s *Server) RestoreInitial(ctx context.Context, token string, r io.Reader, report io.Writer) error {
	az, err := s.gate.ungated(ctx, token)
	if err == nil {
		err = acl.Require(az, acl.ACL, "", acl.Write)
	}
	if err != nil {
		return s.gate.explainRestore(err)
	}
	if !s.gate.initial.CompareAndSwap(false, true) {
		return rpc.Errorf(rpc.Conflict, "initial restore refused: another one is in progress")
	}
	defer s.gate.initial.Store(false)
	if !s.Raft.IsLeader() || !CaughtUp(ctx, s.Raft) {
		return rpc.Errorf(rpc.Conflict, "initial restore refused: this server is not the leader")
	}
	if !s.gate.closed() {
		return rpc.Errorf(rpc.Conflict, "initial restore refused: the cluster already has data, or await_restore is not set")
	}
	return s.Restore(ctx, rpc.Header{Token: token, Direct: true}, r, report)
}

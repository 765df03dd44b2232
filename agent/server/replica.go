package server

import (
	"context"
	"errors"
	"sync/atomic"

	"lictor/agent/config"
	"lictor/agent/router"
	"lictor/internal/rpc"
	"lictor/internal/state"
	"lictor/internal/view"
	"lictor/raftstore"
)

// A replica carries out what raftstore.Status.Decide says about this server's state. As a state.Log, it makes reads wait up to
// rpc_hold_timeout for a leader.
type replica struct {
	*raftstore.Node
	settings     *config.Config
	route        *router.Router
	gate         *restoreGate
	quorum       *quorumStatus
	aclsEnabled  func() bool
	hasClusterID atomic.Bool // see awaitNewCluster
}

// errStopHolding ends the router's retries, which a no-leader error would not.
var errStopHolding = errors.New("no election would let this server serve the read")

// ReadBarrier implements state.Log.
func (p *replica) ReadBarrier(ctx context.Context, opts state.ReadOptions) (state.ReadMeta, error) {
	meta, retry, err := p.tryBarrier(ctx, opts)
	if retry {
		return p.holdBarrier(ctx, opts)
	}
	return meta, err
}

// tryBarrier runs the read barrier once, and reports whether to try again.
func (p *replica) tryBarrier(ctx context.Context, opts state.ReadOptions) (meta state.ReadMeta, retry bool, err error) {
	meta, err = p.Node.ReadBarrier(ctx, opts)
	if err == nil || !router.IsNoLeader(err) {
		return meta, false, err
	}
	status := p.Status()
	action := status.Decide(raftstore.Need{Use: raftstore.UseRead, ReadOptions: opts})
	return meta, action == raftstore.Wait || action == raftstore.Serve, status.Refusal()
}

// holdBarrier repeats the read barrier until there is a leader.
func (p *replica) holdBarrier(ctx context.Context, opts state.ReadOptions) (meta state.ReadMeta, last error) {
	here := func() (rpc.Target, bool) { return rpc.Target{ID: p.ID}, true }
	err := p.route.Do(ctx, here, true, func(ctx context.Context, _ rpc.Target) error {
		var retry bool
		meta, retry, last = p.tryBarrier(ctx, opts)
		if router.IsNoLeader(last) && !retry {
			return errStopHolding
		}
		return last
	})
	if errors.Is(err, errStopHolding) {
		return meta, last
	}
	return meta, p.explainNoLeader(ctx, err)
}

// explainNoLeader adds the cause to a no-leader error.
func (p *replica) explainNoLeader(ctx context.Context, err error) error {
	if !router.IsNoLeader(err) || ctx.Err() != nil || p.route.Removed.Load() {
		return err
	}
	if p.gate.closed() {
		return ErrAwaitingRestore
	}
	if err := p.watchable(); err != nil {
		return err
	}
	return p.quorum.noLeaderError()
}

// watchable returns an error if a blocking query or a stream would miss changes.
func (p *replica) watchable() error { return p.Require(raftstore.Need{Use: raftstore.UseWatch}) }

// notifyWaiters wakes blocking queries, streams and retries when the leader changes or this server stalls, until ctx ends.
func (p *replica) notifyWaiters(ctx context.Context, views *view.Views) {
	p.WatchLeader(ctx, func() {
		views.SetStalled(p.watchable() != nil)
		p.route.Servers.LeaderChanged()
	})
}

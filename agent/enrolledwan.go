package agent

import (
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"lictor/agent/federation"
	"lictor/agent/join"
	"lictor/agent/token"
	"lictor/gossip"
	"lictor/internal/enrollment"
	"lictor/internal/state"
)

// wanCheckInterval is how often an enrolled server compares its WAN members with the retirements and removals.
const wanCheckInterval = time.Second

// An enrolledWAN runs the WAN pool of an enrolled server by the replicated state. The pool exists from the start, but stays stopped
// until an operator federates.
type enrolledWAN struct{ *Agent }

func (w enrolledWAN) federation() *enrollment.Federation {
	return enrollment.FederationOf(w.server.Raft.DB().ReadUnwatched())
}

// run blocks until the agent leaves or stops.
func (w enrolledWAN) run() {
	for w.pools.active() {
		tx := w.server.Raft.DB().Read()
		f := enrollment.FederationOf(tx)
		if f == nil {
			_ = tx.Watch().Wait(w.ctx) // the loop checks the context
			continue
		}
		if err := w.apply(tx.Unwatched(), f); err != nil && w.pools.active() {
			w.fail(err)
			return
		}
		ctx, cancel := context.WithTimeout(w.ctx, wanCheckInterval)
		_ = tx.Watch().Wait(ctx)
		cancel()
	}
}

func (w enrolledWAN) apply(tx *state.Tx, f *enrollment.Federation) error {
	wan := w.pools.wan
	if !slices.Equal(wan.Keys(), f.Members.WANKeys) {
		if err := wan.ReplaceKeys(f.Members.WANKeys); err != nil {
			return err
		}
	}
	wan.Suspend(w.pools.lan.Suspended())
	if w.pools.runningWAN() == nil {
		return w.start()
	}
	w.exclude(tx, f)
	return nil
}

func (w enrolledWAN) start() error {
	gp := w.pools
	if err := gp.wan.Start(); err != nil {
		return err
	}
	w.watchWAN()
	w.tasks.Go(func() { gp.failOnExit(gp.wan) })
	w.tasks.Go(func() { gp.advertiseTags(gp.wan) }) // the cluster ID may have arrived during the start
	goal := join.EnrolledGoal{LAN: gp.lan, WAN: gp.wan, Datacenter: w.Cfg.Node.Datacenter, Federation: w.federation}
	loop := w.startJoinLoop(w.Handoff.WAN, join.Config{Pool: gp.wan, Goal: goal, Key: "enrollment", Addresses: goal.Addresses,
		Interval: w.Cfg.Federate.RetryInterval, NoStartup: true})
	w.tasks.Go(func() {
		loop.Enable(join.RetryJoin)
		_ = loop.Supply(w.ctx, join.Enrollment, goal.Addresses()) // the loop retries, and logs failures
	})
	return nil
}

// exclude isolates the servers of retired datacenters, and this datacenter's removed ones. Once they have failed, it drops them from
// the pool. Each server does so, because a broadcast is easily spent on the isolated ones.
// A retired datacenter only isolates the others: the join loop never returns to servers that were dropped.
func (w enrolledWAN) exclude(tx *state.Tx, f *enrollment.Federation) {
	own, wan := w.Cfg.Node.Datacenter, w.pools.wan
	var fingerprints []uint64
	var failed []string
	for _, m := range wan.Members() {
		dc := m.Meta.Datacenter
		if !f.Separates(own, dc) && (dc != own || !enrollment.IsEvicted(tx, strings.TrimSuffix(m.Name, "."+own), m.Meta.ID)) {
			continue
		}
		fingerprints = append(fingerprints, gossip.Fingerprint(m.Name, m.Meta.ID))
		if m.Status == gossip.StatusFailed && !f.IsRetired(own) {
			failed = append(failed, m.Name)
		}
	}
	wan.Exclude(fingerprints) // first, because each prune waits for its broadcast
	for _, name := range failed {
		w.Log.Info("dropping a failed server from the WAN pool", "server", name, "reason", "its datacenter was retired, or its host was removed")
		ctx, cancel := context.WithTimeout(w.ctx, federation.ForceLeaveTimeout)
		if err := wan.ForceLeave(ctx, name, true); err != nil && !errors.Is(err, gossip.ErrNoMember) && w.pools.active() {
			w.Log.Warn("failed to drop a retired server from the WAN pool", "server", name, "error", err)
		}
		cancel()
	}
}

// separatedFrom implements gossip.Config.RefusesDatacenter.
func (w enrolledWAN) separatedFrom(datacenter string) bool {
	return w.federation().Separates(w.Cfg.Node.Datacenter, datacenter)
}

// replicationToken returns acl.tokens.replication, or else the token from the primary datacenter with which this server started.
func (a *Agent) replicationToken() string {
	if configured := a.Tokens.Get(token.Replication); configured != "" || a.enrolled == nil {
		return configured
	}
	if f := (enrolledWAN{a}).federation(); f.Primary() == a.Cfg.Federate.Primary {
		return f.ReplicationToken
	}
	return ""
}

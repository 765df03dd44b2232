package agent

import (
	"time"

	"lictor/agent/join"
	"lictor/internal/foundation/retry"
)

// startJoinLoops starts each pool's join loop with the members from before the start.
func (a *Agent) startJoinLoops() {
	gp, lan, wan := a.pools, &a.Cfg.Join, &a.Cfg.Federate
	gp.lanJoin = a.startJoinLoop(a.Handoff.LAN, join.Config{Pool: gp.lan, Goal: a.lanGoal(), Key: "retry_join", Addresses: a.lanJoinAddresses,
		Interval: lan.RetryInterval, MaxAttempts: lan.RetryMax})
	if gp.wan != nil && a.enrolled != nil {
		a.tasks.Go(enrolledWAN{a}.run)
	} else if gp.wan != nil {
		goal := &join.WANGoal{Pool: gp.wan, Config: a.current.Load, HasReplicas: a.mayHaveReplicas}
		gp.wanJoin = a.startJoinLoop(a.Handoff.WAN, join.Config{Pool: gp.wan, Goal: goal, Key: "retry_join_wan",
			Addresses: func() []string { return wan.RetryJoin }, Interval: wan.RetryInterval, MaxAttempts: wan.RetryMax})
	}
}

func (a *Agent) startJoinLoop(handoff []string, c join.Config) *join.Loop {
	c.Server, c.Router, c.Log, c.Leaving = a.IsServer(), a.route, a.Log, a.pools.leaving.Load
	c.Tick, c.Problems = a.tick, a.Problems
	c.Started = func(err error) {
		if err != nil {
			a.fail(err)
		} else if c.Pool == a.pools.lan {
			a.pools.joined.Store(true)
		}
	}
	loop := join.New(c)
	loop.Enable(join.Previous)
	a.tasks.Go(func() { loop.Run(a.ctx) })
	a.tasks.Go(func() { // serf also rejoins, but tries one member at a time, and waits for a dead one
		if err := loop.Supply(a.ctx, join.Handoff, handoff); err != nil && a.pools.active() {
			a.Log.Warn("failed to reach a server after the restart", "error", err)
		}
	})
	return loop
}

func (a *Agent) lanGoal() join.LANGoal {
	if a.server == nil {
		return join.LANGoal{Pool: a.pools.lan}
	}
	return join.LANGoal{Pool: a.pools.lan, Raft: a.server.Raft}
}

// startJoining enables retry_join, retry_join_wan and a client agent's search for its former cluster.
func (a *Agent) startJoining() {
	gp := a.pools
	a.tasks.Go(a.endStartupWarnings)
	if gp.wan != nil && a.enrolled == nil {
		a.tasks.Go(a.advertiseSources)
	}
	if g := a.transport.gateways; g != nil && a.Cfg.Primary() != "" {
		a.tasks.Go(g.joinPrimary)
	}
	if a.server == nil && a.enrolled == nil { // an enrolled agent has the gossip key of one cluster only
		gp.lanJoin.Enable(join.Former)
	}
	onLAN, onWAN := len(a.lanJoinAddresses()) > 0, gp.wan != nil && len(a.Cfg.Federate.RetryJoin) > 0
	joinFirst := a.Cfg.Server.JoinFirst
	if joinFirst { // its LAN pool keeps it out of clusters that store their data
		gp.lanJoin.Enable(join.RetryJoin)
	}
	a.tasks.Go(func() {
		gp.awaitClusterID()
		if onLAN && !joinFirst {
			gp.lanJoin.Enable(join.RetryJoin)
		}
		if onWAN && gp.awaitRestoreOfPrimary() {
			gp.wanJoin.Enable(join.RetryJoin)
		}
	})
}

func (gp *gossipPools) active() bool { return gp.ctx.Err() == nil && !gp.leaving.Load() }

// sleep waits for d and reports whether the agent should still join.
func (gp *gossipPools) sleep(d time.Duration) bool {
	return retry.Sleep(gp.ctx, d) == nil && gp.active()
}

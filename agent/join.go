package agent

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"time"

	"lictor/gossip"
	"lictor/internal/foundation/retry"
)

const (
	// minJoinBackoff is the first retry delay. It doubles up to the retry interval, because agents often start together.
	minJoinBackoff = time.Second
	// joinCheckInterval is how often an agent checks whether it must join again.
	joinCheckInterval = time.Second
	// clientJoinRate is the mean number of a pool's client agents that may join again per joinCheckInterval. Each join transfers
	// the whole member list, and gossip spreads the servers that one client finds.
	clientJoinRate = 3
)

// A joiner runs retry_join or retry_join_wan until the agent leaves or stops.
type joiner struct {
	*gossipPools
	key         string
	pool        *gossip.Pool
	goal        joinGoal
	addresses   func() []string
	interval    time.Duration
	maxAttempts int // counted in full intervals; 0 means unlimited
}

// startJoining starts retry_join, retry_join_wan and a client agent's search for its former cluster.
func (a *Agent) startJoining() {
	gp, lan, wan := a.pools, &a.Cfg.Join, &a.Cfg.Federate
	if gp.wan != nil {
		a.tasks.Go(a.advertiseSources)
	}
	if a.server == nil && a.enrolled == nil { // an enrolled agent has the gossip key of one cluster only
		r := &returner{gossipPools: gp, route: a.route, former: gossip.FormerClusters{Pool: gp.lan}}
		a.tasks.Go(r.run)
	}
	federated := &wanGoal{pool: gp.wan, config: a.current.Load, hasReplicas: a.mayHaveReplicas}
	for _, j := range []*joiner{
		{gp, "retry_join", gp.lan, lanGoal{gp.lan, a.server}, a.lanJoinAddresses, lan.RetryInterval, lan.RetryMax},
		{gp, "retry_join_wan", gp.wan, federated, func() []string { return wan.RetryJoin }, wan.RetryInterval, wan.RetryMax},
	} {
		if j.pool != nil && len(j.addresses()) > 0 {
			a.tasks.Go(j.run)
		}
	}
}

func (j *joiner) run() {
	j.awaitClusterID()
	if !j.awaitRestoreOfPrimary() {
		return
	}
	if !j.awaitRejoin() && !j.joinAtStart() {
		return
	}
	if j.pool == j.lan {
		j.joined.Store(true)
	}
	for j.joinUntilMet() {
		members, _ := j.pool.Live()
		j.Log.Info("joined the cluster", "by", j.key, "members", members)
		for j.goal.unmet() == "" {
			if !j.sleep(joinCheckInterval) {
				return
			}
		}
	}
}

// awaitRejoin lets a client agent with a former cluster rejoin its previous members first, and reports whether it found a server.
// retry_join may lead to both clusters. Each would admit a lone agent, which would then connect their gossip pools.
func (j *joiner) awaitRejoin() bool {
	const (
		timeout  = 3 * time.Second // covers the first round of the pool's rejoin list
		interval = 100 * time.Millisecond
	)
	if !(gossip.FormerClusters{Pool: j.pool}).Exist() {
		return false
	}
	for start := time.Now(); j.goal.unmet() != ""; {
		if time.Since(start) >= timeout || !j.sleep(interval) {
			return false
		}
	}
	return true
}

// joinAtStart retries until any address responds, and reports whether one did. Only this phase is subject to retry_max, so that
// an outage stops no running agent, and a server that lists itself can wait for the others.
func (j *joiner) joinAtStart() bool {
	start, backoff := time.Now(), j.newBackoff()
	for attempt := 1; ; attempt++ {
		addresses, discoverErr := discover(j.ctx, j.addresses())
		n, err := j.pool.Join(j.ctx, addresses)
		if n > 0 || !j.active() {
			return n > 0
		}
		err = errors.Join(discoverErr, err)
		if j.maxAttempts > 0 && attempt >= j.maxAttempts && time.Since(start) >= time.Duration(j.maxAttempts-1)*j.interval {
			j.fail(fmt.Errorf("%s: failed to join any of %v after %d attempts: %w", j.key, addresses, attempt, err))
			return false
		}
		delay := backoff.Next()
		j.logFailure(addresses, delay, err)
		if !j.sleep(delay) {
			return false
		}
	}
}

// joinUntilMet joins again until the goal is met. It returns false if the agent leaves or stops first.
func (j *joiner) joinUntilMet() bool {
	backoff, logged := j.newBackoff(), ""
	due := time.Now().Add(backoff.Next())
	for reason := j.goal.unmet(); reason != ""; reason = j.goal.unmet() {
		members, _ := j.pool.Live()
		if !time.Now().Before(due) && (j.Cfg.Server.Server || isClientsTurn(members, rand.Float64())) {
			if reason != logged {
				j.Log.Info("looking for servers to join", "by", j.key, "reason", reason)
				logged = reason
			}
			addresses, err := discover(j.ctx, j.addresses())
			err = errors.Join(err, j.pool.Reconnect(j.ctx, addresses, j.goal.check))
			delay := backoff.Next()
			if err != nil && j.active() && j.goal.unmet() != "" {
				j.logFailure(addresses, delay, err)
			}
			due = time.Now().Add(delay)
		}
		if !j.sleep(joinCheckInterval/2 + rand.N(joinCheckInterval)) {
			return false
		}
	}
	return true
}

// isClientsTurn applies clientJoinRate without coordination. draw is uniform in [0, 1).
func isClientsTurn(members int, draw float64) bool { return draw*float64(members) < clientJoinRate }

func (j *joiner) newBackoff() retry.Backoff {
	return retry.Backoff{Min: minJoinBackoff, Max: j.interval, Jitter: true}
}

func (j *joiner) logFailure(addresses []string, delay time.Duration, err error) {
	j.Log.Warn("failed to join the cluster, trying again", "by", j.key, "addresses", addresses, "retry_in", delay.Round(time.Millisecond), "error", err)
}

func (gp *gossipPools) active() bool { return gp.ctx.Err() == nil && !gp.leaving.Load() }

// sleep waits for d and reports whether the agent should still join.
func (gp *gossipPools) sleep(d time.Duration) bool {
	return retry.Sleep(gp.ctx, d) == nil && gp.active()
}

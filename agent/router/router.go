// Package router selects a server for each RPC and retries across server failures and leader elections.
package router

import (
	"context"
	"errors"
	"math/rand/v2"
	"net"
	"sync/atomic"
	"time"

	"golang.org/x/time/rate"

	"lictor/agent/base"
	"lictor/agent/config"
	"lictor/gossip"
	"lictor/internal/retry"
	"lictor/internal/rpc"
	"lictor/internal/telemetry"
)

// Router delivers calls to the servers of this datacenter: to the leader, or to whichever is best. While none can
// answer it tries again, for as long as rpc_hold_timeout says, so that an election passes unnoticed.
type Router struct {
	ctx        context.Context // ends with the agent
	Servers    *ServerList
	Pool       *rpc.Pool
	leader     func() (rpc.Target, bool) // whom this agent takes for the leader
	hold       time.Duration             // how long to try again while there is no leader
	timeout    time.Duration             // of one attempt
	limit      *rate.Limiter             // of calls; nil is none
	datacenter string                    // this agent's datacenter
	Removed    *atomic.Bool              // this server has left, and hears of no leader any more
	count      routeCounts
}

// routeCounts count the calls of a client agent.
type routeCounts struct{ made, exceeded, failed *telemetry.Counter }

// Attempt makes one call at one server.
type Attempt func(ctx context.Context, t rpc.Target) error

// The pauses between attempts: a change of the roster or of the leader ends them.
const (
	minBackoff = 5 * time.Millisecond
	MaxBackoff = 200 * time.Millisecond
)

// Do makes attempts at the servers that choose yields, until one succeeds, fails for a reason of the call's own, or
// the hold time is over. Unless the call may be repeated, an attempt whose connection breaks under way is the last: it may
// have been carried out.
func (r *Router) Do(ctx context.Context, choose func() (rpc.Target, bool), repeatable bool, try Attempt) error {
	r.count.made.Add(1)
	if r.limit != nil && !r.limit.Allow() {
		r.count.exceeded.Add(1)
		return errRateLimited
	}
	var end time.Time
	for pause := minBackoff; ; pause = min(2*pause, MaxBackoff) {
		changed := r.Servers.Changed()
		err := ErrNoServers
		if t, ok := choose(); ok {
			if err = r.Try(ctx, t, try); !r.ShouldRetry(err, t, repeatable) {
				if IsCanceled(err) {
					go r.alive(t, ProbeAfter)
				}
				return OutcomeUnknown(r.countFailure(err), repeatable)
			}
		}
		if r.Removed.Load() && IsNoLeader(err) {
			return rpc.Unbegun(r.countFailure(err))
		}
		now := time.Now()
		if end.IsZero() {
			end = now.Add(r.hold - r.Servers.emptyFor()) // who comes late does not wait for the dead as long as the first
		}
		if left := end.Sub(now); left <= 0 {
			return r.countFailure(err)
		} else if !retry.Wait(ctx, changed, min(left, pause/2+rand.N(pause/2))) {
			return notExecuted(ctx)
		}
	}
}

// Try makes one attempt, bounded in time.
func (r *Router) Try(ctx context.Context, t rpc.Target, try Attempt) error {
	bounded, free := rpc.Within(ctx, r.timeout)
	defer free()
	err := try(bounded, t)
	var broken *rpc.ConnError // a dial has a shorter time of its own
	if errors.Is(err, context.DeadlineExceeded) && !expired(ctx) && !errors.As(err, &broken) {
		return rpc.Errorf(rpc.Internal, "no answer of the server at %s within %s", t.Address, r.timeout)
	}
	return err
}

// expired tells whether ctx has ended, or is just about to: its deadline can be seen by others first.
func expired(ctx context.Context) bool {
	end, ok := ctx.Deadline()
	return ctx.Err() != nil || ok && !time.Now().Before(end)
}

// ShouldRetry tells whether another attempt may succeed where one failed with err.
func (r *Router) ShouldRetry(err error, t rpc.Target, repeatable bool) bool {
	var broken *rpc.ConnError
	switch {
	case err == nil:
		return false
	case errors.As(err, &broken):
		r.Servers.markUnreachable(t.ID)
		return !broken.Sent || repeatable
	case rpc.CodeOf(err) == rpc.NoLeader:
		r.Servers.MarkLeaderless(t.ID)
		return true
	}
	return false
}

// countFailure counts a call that no server has answered, and returns its error.
func (r *Router) countFailure(err error) error {
	var broken *rpc.ConnError
	if errors.As(err, &broken) || rpc.CodeOf(err) == rpc.NoLeader {
		r.count.failed.Add(1)
	}
	return err
}

// Disconnect ends the connections to servers that are gone from a roster. Who has left still answers what it was asked.
func (r *Router) Disconnect(gone []rpc.Target, how gossip.EventType) {
	end := r.Pool.Forget
	if how == gossip.MemberLeave {
		end = r.Pool.Retire
	}
	for _, t := range gone {
		end(t)
	}
}

// Call brings an encoded call to the leader, or to the best server where any will do.
func (r *Router) Call(ctx context.Context, h rpc.Header, method string, args []byte, kind rpc.Traits) ([]byte, error) {
	var reply []byte
	choose := r.LeaderOrBest
	if kind.Anywhere || h.Direct || r.IsRemote(h) {
		choose = r.Servers.Best
	}
	err := r.Do(ctx, choose, kind.Repeatable, func(ctx context.Context, t rpc.Target) error {
		var err error
		reply, err = r.Pool.Call(ctx, t, h, method, args)
		return err
	})
	return reply, err
}

// IsRemote tells whether a call is for another datacenter.
func (r *Router) IsRemote(h rpc.Header) bool {
	return h.Datacenter != "" && h.Datacenter != r.datacenter
}

// LeaderOrBest is the leader, if it is known and of use, or else a server that will send the call on. Servers may take one for the
// leader for a while that no longer takes itself for it.
func (r *Router) LeaderOrBest() (rpc.Target, bool) {
	if t, ok := r.leader(); ok && r.Servers.IsHealthy(t.ID) {
		return t, true
	}
	return r.Servers.Best()
}

// DialFunc connects to a server. An empty datacenter means the local one.
type DialFunc func(ctx context.Context, datacenter, address string) (net.Conn, error)

// New makes the way to the servers.
func New(env *base.Env, lan *gossip.Pool, dial DialFunc, leader func() (rpc.Target, bool)) *Router {
	l := &env.Cfg.Limits
	r := &Router{ctx: env.Ctx, Servers: newServerList(env.NodeID, Distance(lan)), leader: leader, hold: env.Cfg.Raft.Performance.RPCHoldTimeout, timeout: l.RPCClientTimeout, datacenter: env.Cfg.Node.Datacenter, Removed: new(atomic.Bool)}
	r.Servers.probeAlive = func(t rpc.Target) bool { return r.alive(t, 0) }
	r.Servers.probeLeader = r.KnowsLeader
	r.count = routeCounts{env.Metrics.Counter("client.rpc"), env.Metrics.Counter("client.rpc.exceeded"), env.Metrics.Counter("client.rpc.failed")}
	if !env.Cfg.Server.Server {
		r.limit = rate.NewLimiter(callRate(l), l.RPCMaxBurst)
	}
	r.Pool = rpc.NewPool(rpc.PoolConfig{Log: env.Log.With("module", "agent.rpc"), Sentinels: Sentinels,
		Dial: func(ctx context.Context, t rpc.Target) (net.Conn, error) {
			return dial(ctx, t.Datacenter, t.Address)
		}})
	env.Cleanups.Add(func() error { r.Pool.Stop(); return nil })
	return r
}

// callRate is how many calls a second a client agent may make to servers.
func callRate(l *config.Limits) rate.Limit {
	if l.RPCRate < 0 {
		return rate.Inf
	}
	return rate.Limit(l.RPCRate)
}

// Stream opens a stream at a server and delivers what comes until that fails, the server ends it or ctx is done.
func (r *Router) Stream(ctx context.Context, t rpc.Target, h rpc.Header, method string, args []byte, deliver func([]byte) error) error {
	s, err := r.Pool.Stream(ctx, t, h, method, args)
	if err != nil {
		r.ShouldRetry(err, t, false)
		return err
	}
	defer s.Close()
	for {
		body, err := s.Next(ctx)
		if err != nil {
			r.ShouldRetry(err, t, false)
			return err
		}
		if err := deliver(body); err != nil {
			return err
		}
	}
}

// CallServer makes a call that is for one server alone.
func (r *Router) CallServer(ctx context.Context, t rpc.Target, method string, args, reply any) error {
	body, err := rpc.Append(nil, args)
	if err != nil {
		return err
	}
	answer, err := r.Pool.Call(ctx, t, rpc.Header{Direct: true}, method, body)
	if err != nil {
		return err
	}
	return rpc.Decode(answer, reply)
}

// ForDatacenter returns a router that shares r's connections and has its own server list.
// The probe function checks whether an unreachable server has recovered.
func (r *Router) ForDatacenter(name string, wan *gossip.Pool, probe func(rpc.Target) bool) *Router {
	remote := *r
	remote.Servers = newServerList(r.Servers.self, Distance(wan))
	remote.Servers.datacenter, remote.Servers.probeAlive, remote.Servers.probeLeader = name, probe, remote.KnowsLeader
	return &remote
}

// SetLimits applies a reloaded RPC rate limit. It has no effect on servers.
func (r *Router) SetLimits(l *config.Limits) {
	if r.limit != nil {
		r.limit.SetBurst(l.RPCMaxBurst)
		r.limit.SetLimit(callRate(l))
	}
}

// CountLocalCall counts an RPC that a server executed without routing it.
func (r *Router) CountLocalCall() { r.count.made.Inc() }

// Package router selects a server for each RPC and retries across server failures and leader elections.
package router

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"slices"
	"sync/atomic"
	"time"

	"golang.org/x/time/rate"

	"lictor/agent/config"
	"lictor/gossip"
	"lictor/internal/consulwire/outbound"
	"lictor/internal/consulwire/transport"
	"lictor/internal/foundation/linger"
	"lictor/internal/foundation/problem"
	"lictor/internal/foundation/ratelimit"
	"lictor/internal/foundation/retry"
	"lictor/internal/foundation/telemetry"
	"lictor/internal/rpc"
	"lictor/internal/state"
)

// Router sends RPCs to the servers of one datacenter. It retries for up to rpc_hold_timeout, which hides leader elections from
// callers.
type Router struct {
	ctx        context.Context // canceled when the agent stops
	Servers    *ServerList
	Pool       *Pool
	leader     func() (rpc.Target, bool) // last known leader
	hold       time.Duration             // rpc_hold_timeout
	timeout    time.Duration             // per attempt
	limit      *rate.Limiter             // nil on servers
	datacenter string                    // this agent's datacenter
	Removed    *atomic.Bool              // set once this server has left Raft and gets no more leader updates
	count      routeCounts
}

// routeCounts holds the client.rpc metrics.
type routeCounts struct{ made, exceeded, failed *telemetry.Counter }

// Attempt sends one RPC to one server.
type Attempt func(ctx context.Context, t rpc.Target) error

// Backoff between attempts. A server list or leader change ends the wait early.
const (
	minBackoff = 5 * time.Millisecond
	MaxBackoff = 200 * time.Millisecond
)

// Admit applies limits.rpc_rate to a request of a client agent.
func (r *Router) Admit(h rpc.Header) error {
	if r.limit == nil || h.Repeat || r.limit.Allow() {
		return nil
	}
	r.count.made.Add(1)
	r.count.exceeded.Add(1)
	return rpc.WithRetryAfter(errRateLimited, ratelimit.Delay(r.limit))
}

// Do tries the servers returned by choose until an attempt succeeds, fails permanently or the hold timeout expires. A
// non-idempotent RPC is not retried after its connection breaks, because it may have been executed.
// Once an outage has used up the hold timeout, it only tries each server once.
func (r *Router) Do(ctx context.Context, choose func() (rpc.Target, bool), idempotent bool, try Attempt) error {
	r.count.made.Add(1)
	var end time.Time
	var tried []rpc.Target
	next := choose
	backoff := retry.Backoff{Min: minBackoff, Max: MaxBackoff, Jitter: true}
	for {
		changed := r.Servers.Changed()
		err := ErrNoServers
		if t, ok := next(); ok {
			if err = r.tryAndProbe(ctx, t, try); !r.ShouldRetry(err, t, idempotent) {
				if IsCanceled(err) {
					go r.alive(t, ProbeAfter)
				}
				return OutcomeUnknown(r.countFailure(err), idempotent)
			}
			if !slices.Contains(tried, t) {
				tried = append(tried, t)
			}
		}
		if next = choose; r.holdSpent(ctx) {
			t, ok := r.Servers.BestUntried(tried)
			if !ok {
				return r.countFailure(err)
			}
			next = func() (rpc.Target, bool) { return t, true }
		}
		if r.Removed.Load() && IsNoLeader(err) {
			return rpc.NotExecuted(r.countFailure(err))
		}
		now := time.Now()
		if end.IsZero() {
			end = now.Add(r.hold - r.Servers.emptyFor()) // time already spent without servers counts toward the timeout
		}
		if left := end.Sub(now); left <= 0 {
			return r.countFailure(err)
		} else if !retry.Wait(ctx, changed, min(left, backoff.Next())) || !linger.MayRetry(ctx) {
			return notExecuted(ctx)
		}
	}
}

// tryAndProbe is Try, and probes t if the client closes, so that its retry avoids a silent server. The probe never ends the RPC.
func (r *Router) tryAndProbe(ctx context.Context, t rpc.Target, try Attempt) error {
	if t.ID != r.Servers.self {
		stop := linger.AfterClose(ctx, func() { r.alive(t, ProbeAfter) })
		defer stop()
	}
	return r.Try(ctx, t, try)
}

// Try makes one attempt with the per-attempt timeout.
func (r *Router) Try(ctx context.Context, t rpc.Target, try Attempt) error {
	attemptCtx, free := context.WithTimeout(ctx, r.timeout)
	defer free()
	linger.Sending(ctx, r.atLeader(t))
	err := try(attemptCtx, t)
	linger.Sending(ctx, nil)
	r.Servers.outage.record(t, err, r.Servers.All())
	var connErr *rpc.ConnError // dialing has its own, shorter timeout
	if errors.Is(err, context.DeadlineExceeded) && !expired(ctx) && !errors.As(err, &connErr) {
		return fmt.Errorf("RPC to server %s timed out after %s", t.Address, r.timeout) // uncoded, so views retain their results
	}
	return err
}

// atLeader returns the condition for linger.Sending. A silent leader may only be paused, so a write that t forwards to it continues
// as if it had been sent directly. If the leader refuses connections, t would hold the write until the election instead.
func (r *Router) atLeader(t rpc.Target) func() bool {
	if t.ID != r.Servers.self && t.Datacenter == "" {
		if leader, known := r.leader(); known && leader.ID != t.ID && r.Servers.probes.isSilent(leader.ID) {
			return func() bool { return r.isLeader(t.ID) || r.isLeader(leader.ID) }
		}
	}
	return func() bool { return r.isLeader(t.ID) }
}

func (r *Router) isLeader(id string) bool {
	leader, known := r.leader()
	return known && leader.ID == id
}

// expired reports whether ctx is done or past its deadline, which a connection can notice first.
func expired(ctx context.Context) bool {
	end, ok := ctx.Deadline()
	return ctx.Err() != nil || ok && !time.Now().Before(end)
}

// ShouldRetry records a failure of server t and reports whether a retry is safe and may succeed.
func (r *Router) ShouldRetry(err error, t rpc.Target, idempotent bool) bool {
	var connErr *rpc.ConnError
	switch {
	case err == nil:
		return false
	case errors.As(err, &connErr):
		r.Servers.markUnreachable(t.ID)
		return !connErr.Sent || idempotent
	case errors.Is(err, state.ErrStalled):
		r.Servers.markStalled(t.ID)
		return true
	case rpc.CodeOf(err) == rpc.NoLeader, IsRetryElsewhere(err): // the mark rotates through the servers
		r.Servers.MarkLeaderless(t.ID)
		return true
	}
	return false
}

// countFailure counts connection and no-leader errors, and returns err.
func (r *Router) countFailure(err error) error {
	var connErr *rpc.ConnError
	if errors.As(err, &connErr) || rpc.CodeOf(err) == rpc.NoLeader {
		r.count.failed.Add(1)
	}
	return err
}

// Disconnect closes connections to the servers that an event removed. Writes in flight finish if the server is still running,
// because they cannot be retried.
func (r *Router) Disconnect(removed []rpc.Target, eventType gossip.EventType) {
	for _, t := range removed {
		switch eventType {
		case gossip.MemberLeave:
			r.Pool.Retire(t)
		case gossip.MemberJoin, gossip.MemberUpdate: // another server has replaced t, as in a cutover from Consul
			r.Pool.Disconnect(t)
		default: // t may have failed, or may be leaving gracefully
			r.Pool.RetireSuspect(t)
		}
	}
}

// Call sends an encoded RPC to the leader, or to the preferred server if any server can handle it.
func (r *Router) Call(ctx context.Context, h rpc.Header, method string, args []byte, traits rpc.Traits) ([]byte, error) {
	if err := r.Admit(h); err != nil {
		return nil, err
	}
	var reply []byte
	choose := r.LeaderOrBest
	if traits.AnyServer || h.Direct || r.IsRemote(h) {
		choose = r.Servers.Best
	}
	err := r.Do(WithHoldFor(ctx, h), choose, traits.Idempotent, func(ctx context.Context, t rpc.Target) error {
		if r.IsRemote(h) {
			linger.Sending(ctx, nil) // even the leader only forwards it
		}
		var err error
		reply, err = r.Pool.Call(ctx, t, h, method, args)
		return err
	})
	return reply, err
}

// IsRemote reports whether a request targets another datacenter.
func (r *Router) IsRemote(h rpc.Header) bool {
	return h.Datacenter != "" && h.Datacenter != r.datacenter
}

// LeaderOrBest returns the leader if it is known and healthy, or else a server that will forward. Servers may briefly report a
// leader that has stepped down.
func (r *Router) LeaderOrBest() (rpc.Target, bool) {
	if t, ok := r.leader(); ok && r.Servers.IsHealthy(t.ID) {
		return t, true
	}
	return r.Servers.Best()
}

// DialFunc connects to a server.
type DialFunc func(ctx context.Context, t rpc.Target) (net.Conn, error)

// Config configures a Router.
type Config struct {
	Context     context.Context // ends background probes
	NodeID      string
	ClientName  string // the node name of a client agent; "" on servers
	Datacenter  string
	LAN         *gossip.Pool // provides round-trip estimates
	Dial        DialFunc
	DialConsul  transport.DialFunc
	Defaults    outbound.Defaults
	FeatureOf   func(name string) string // see outbound.Client
	HoldTimeout time.Duration            // rpc_hold_timeout
	Tick        retry.Tick
	Limits      *config.Limits
	RateLimited bool // limits.rpc_rate applies, which it does only on client agents
	Log         *slog.Logger
	Metrics     *telemetry.Registry
	Problems    *problem.Tracker
}

// New returns a router for the local datacenter. leader returns the last known leader. The caller must call Stop.
func New(c Config, leader func() (rpc.Target, bool)) *Router {
	r := &Router{ctx: c.Context, Servers: newServerList(c.NodeID, Distance(c.LAN)), leader: leader, hold: c.HoldTimeout,
		timeout: c.Limits.RPCClientTimeout, datacenter: c.Datacenter, Removed: new(atomic.Bool)}
	r.Servers.probeAlive = func(t rpc.Target) bool { return r.alive(t, 0) }
	r.Servers.probeLeader = r.KnowsLeader
	r.Servers.dials = &dialReporter{problems: c.Problems, subjects: map[rpc.Target]string{}}
	r.count = routeCounts{c.Metrics.Counter("client.rpc"), c.Metrics.Counter("client.rpc.exceeded"), c.Metrics.Counter("client.rpc.failed")}
	if c.RateLimited {
		r.limit = rate.NewLimiter(callRate(c.Limits), c.Limits.RPCMaxBurst)
	}
	if c.ClientName != "" {
		r.Servers.allowsConsul, r.Servers.outage = true, new(outage)
	}
	r.Pool = &Pool{consul: transport.NewPool(c.DialConsul), datacenter: c.Datacenter, defaults: c.Defaults, featureOf: c.FeatureOf}
	r.Pool.lictor = rpc.NewPool(rpc.PoolConfig{Log: c.Log.With("module", "agent.rpc"), Sentinels: Sentinels, ClientName: c.ClientName, Tick: c.Tick,
		Dial: c.Dial, OnDial: r.Servers.dials.report})
	r.Pool.consul.OnDial = r.Servers.dials.report
	return r
}

// Stop closes all connections, including those of routers from ForDatacenter.
func (r *Router) Stop() { r.Pool.Stop() }

// callRate converts limits.rpc_rate. A negative rate means no limit.
func callRate(l *config.Limits) rate.Limit {
	if l.RPCRate < 0 {
		return rate.Inf
	}
	return rate.Limit(l.RPCRate)
}

// Stream passes each message from t to deliver until either side fails, the stream ends or ctx is done.
func (r *Router) Stream(ctx context.Context, t rpc.Target, h rpc.Header, method string, args []byte, deliver func([]byte) error) error {
	var deliverErr error
	err := r.Pool.stream(ctx, t, h, method, args, func(body []byte) error {
		r.Servers.outage.end()
		deliverErr = deliver(body)
		return deliverErr
	})
	if deliverErr == nil {
		r.Servers.outage.record(t, err, r.Servers.All())
		r.ShouldRetry(err, t, false)
	}
	return err
}

// CallServer sends an RPC to one server, without forwarding or retries.
func (r *Router) CallServer(ctx context.Context, t rpc.Target, method string, args, reply any) error {
	body, err := rpc.Append(nil, args)
	if err != nil {
		return err
	}
	encoded, err := r.Pool.Call(ctx, t, rpc.Header{Direct: true}, method, body)
	if err != nil {
		return err
	}
	return rpc.Decode(encoded, reply)
}

// ForDatacenter returns a router that shares r's connections and has its own server list.
// The probe function checks whether an unreachable server has recovered.
func (r *Router) ForDatacenter(name string, wan *gossip.Pool, probe func(rpc.Target) bool) *Router {
	remote := *r
	remote.Servers = newServerList(r.Servers.self, Distance(wan))
	remote.Servers.datacenter, remote.Servers.probeAlive, remote.Servers.probeLeader = name, probe, remote.KnowsLeader
	if name != r.datacenter {
		remote.Servers.allowsConsul, remote.Servers.dials = true, r.Servers.dials
	}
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

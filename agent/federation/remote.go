package federation

import (
	"context"
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"lictor/agent/router"
	"lictor/catalog/coordinate"
	"lictor/internal/foundation/linger"
	"lictor/internal/foundation/retry"
	"lictor/internal/foundation/telemetry"
	"lictor/internal/rpc"
)

// remoteDC holds the routing state for one datacenter. Concurrency limits keep a slow datacenter from affecting others.
type remoteDC struct {
	fed         *Federation
	name        string
	servers     *router.ServerList
	route       *router.Router // has no leader function
	calls       limiter
	streams     limiter
	transfers   limiter
	circuitOpen atomic.Bool // all servers are unreachable and awaitRecovery is running
	monitors    monitors
	requests    *telemetry.Counter
	shedCount   *telemetry.Counter

	mu            sync.Mutex    // guards the fields below
	relay         *relaySearch  // nil before the first search
	circuitClosed chan struct{} // closed on recovery
}

// Limits on in-flight requests per datacenter. Excess requests are rejected immediately.
const (
	maxCalls     = 1024
	maxStreams   = 4096
	maxTransfers = 8
)

// limiter is a non-blocking concurrency limiter.
type limiter struct {
	n   atomic.Int64
	max int64
}

// acquire takes a slot if one is free. The caller must release it.
func (r *limiter) acquire() bool {
	if r.n.Add(1) > r.max {
		r.n.Add(-1)
		return false
	}
	return true
}

func (r *limiter) release() { r.n.Add(-1) }

// acquire takes a limiter slot and counts the request.
func (r *remoteDC) acquire(in *limiter) bool {
	ok := in.acquire()
	if ok {
		r.requests.Inc()
	}
	return ok
}

func newRemoteDC(f *Federation, name string) *remoteDC {
	r := &remoteDC{fed: f, name: name}
	r.monitors.streams = map[rpc.Target]*streamMonitor{}
	r.calls.max, r.streams.max, r.transfers.max = maxCalls, maxStreams, maxTransfers
	label := telemetry.Label{Name: "datacenter", Value: name}
	r.requests, r.shedCount = f.cfg.Metrics.Counter("rpc.cross-dc", label), f.cfg.Metrics.Counter("rpc.cross-dc.shed", label)
	r.route = f.cfg.Router.ForDatacenter(name, f.cfg.WAN, func(t rpc.Target) bool { return r.aliveWithin(t, 0) })
	r.servers = r.route.Servers
	return r
}

// do tries servers in turn until one responds; any of them forwards to its leader. A non-idempotent RPC is not retried after
// its connection breaks. While the circuit is open, do fails immediately with an unreachableError.
func (r *remoteDC) do(ctx context.Context, idempotent bool, try router.Attempt) error {
	if !r.acquire(&r.calls) {
		return r.shed(&r.calls)
	}
	defer r.calls.release()
	attempts := 0
	return r.tryServers(idempotent, func(t rpc.Target) error {
		if attempts++; attempts > 1 && !linger.MayRetry(ctx) {
			return ctx.Err()
		}
		return r.route.Try(ctx, t, func(ctx context.Context, t rpc.Target) error {
			probeTimer := time.AfterFunc(router.ProbeAfter, func() { r.probeWhilePending(ctx, t) })
			defer probeTimer.Stop()
			return try(ctx, t)
		})
	})
}

// transfer tries a bulk transfer on each server until one accepts the connection.
func (r *remoteDC) transfer(do func(choose func() (rpc.Target, bool)) error) error {
	if !r.acquire(&r.transfers) {
		return r.shed(&r.transfers)
	}
	defer r.transfers.release()
	return r.tryServers(false, func(t rpc.Target) error { return do(func() (rpc.Target, bool) { return t, true }) })
}

// tryServers is the retry loop of do, stream and transfer. It tries each server once, or twice if it was outpaced, and opens the
// circuit only if none responds. The caller holds a limiter slot.
func (r *remoteDC) tryServers(idempotent bool, try func(t rpc.Target) error) error {
	unreachable := &unreachableError{r.name, r.servers.ExplainEmpty()}
	var refusal error // of the last server that responded
	for tried := make([]rpc.Target, 0, 1); !r.circuitOpen.Load(); {
		t, ok := r.servers.BestUntried(tried)
		if !ok {
			break
		}
		tried = append(tried, t)
		err := try(t)
		if ended, ok := errors.AsType[streamEndedError](err); ok {
			return r.finalError(decodeError(ended.error))
		}
		err = decodeError(err)
		var connErr *rpc.ConnError
		switch {
		case errors.As(err, &connErr):
			if !r.route.ShouldRetry(err, t, idempotent) {
				return router.OutcomeUnknown(err, idempotent)
			}
			if unreachable.cause = err; errors.Is(err, errOutpaced) { // it may still respond if the others fail
				tried = tried[:len(tried)-1]
			}
		case router.IsRetryElsewhere(err) && idempotent: // a transfer may have consumed its body
			r.servers.MarkLeaderless(t.ID)
			refusal = err
		case r.recordResult(t, err) && idempotent:
			refusal = err
		default:
			return r.finalError(err)
		}
	}
	if refusal != nil {
		return r.finalError(refusal)
	}
	r.openCircuit()
	return unreachable
}

// recordResult updates a server's health. It reports whether the server has no leader and another is worth trying.
func (r *remoteDC) recordResult(t rpc.Target, err error) (another bool) {
	if router.IsCanceled(err) {
		go r.alive(t)
	} else {
		r.servers.MarkHealthy(t.ID)
	}
	if err == nil || !router.IsNoLeader(err) && !(isNoRoute(err) && r.name == r.fed.cfg.Datacenter) {
		return false
	}
	r.servers.MarkLeaderless(t.ID)
	next, ok := r.servers.Best()
	return ok && router.IsNoLeader(err) && r.servers.IsHealthy(next.ID)
}

// finalError converts a retryable error into a final one, because the remote datacenter has already retried.
func (r *remoteDC) finalError(err error) error {
	var connErr *rpc.ConnError
	switch {
	case errors.As(err, &connErr):
		return &unreachableError{r.name, err}
	case err != nil && router.IsNoLeader(err):
		return rpc.Errorf(rpc.NoDatacenter, "datacenter %q: %s", r.name, err)
	}
	return err
}

// Probe timing while the circuit is open.
const (
	minRecoveryBackoff = 250 * time.Millisecond
	maxRecoveryBackoff = 4 * time.Second
	pingTimeout        = 5 * time.Second
)

// openCircuit makes requests fail fast, and probes in the background until a server responds or the agent stops.
func (r *remoteDC) openCircuit() {
	if len(r.servers.All()) == 0 {
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if !r.circuitOpen.Swap(true) {
		r.circuitClosed = make(chan struct{})
		r.fed.cfg.Go(r.awaitRecovery)
	}
}

// recovered returns a channel that is closed when the circuit closes, or nil if the circuit is not open.
func (r *remoteDC) recovered() <-chan struct{} {
	r.mu.Lock()
	defer r.mu.Unlock()
	if !r.circuitOpen.Load() {
		return nil
	}
	return r.circuitClosed
}

func (r *remoteDC) awaitRecovery() {
	defer func() {
		r.mu.Lock()
		defer r.mu.Unlock()
		r.circuitOpen.Store(false)
		close(r.circuitClosed)
	}()
	backoff := retry.Backoff{Min: minRecoveryBackoff, Max: maxRecoveryBackoff}
	for r.fed.cfg.Context.Err() == nil {
		changed := r.servers.Changed()
		list := r.servers.All()
		if len(list) == 0 || r.pingAny(list, changed) || !retry.Wait(r.fed.cfg.Context, changed, backoff.Next()) {
			return
		}
	}
}

// pingAny pings all servers in parallel. It returns at the first response or when changed is closed.
func (r *remoteDC) pingAny(list []rpc.Target, changed <-chan struct{}) bool {
	ctx, cancel := context.WithTimeout(r.fed.cfg.Context, pingTimeout)
	defer cancel()
	results := make(chan bool, len(list))
	for _, t := range list {
		go func() { results <- r.ping(ctx, t) }()
	}
	for range list {
		select {
		case alive := <-results:
			if alive {
				return true
			}
		case <-changed:
			return false
		}
	}
	return false
}

// ping reports whether a server responds before ctx is done.
func (r *remoteDC) ping(ctx context.Context, t rpc.Target) bool {
	_, err := r.route.Pool.Call(ctx, t, rpc.Header{Datacenter: r.name, Hops: hopFinal}, coordinate.NamesMethod.Name, nil)
	var connErr *rpc.ConnError
	if errors.As(err, &connErr) || ctx.Err() != nil {
		return false
	}
	r.servers.MarkHealthy(t.ID)
	return true
}

// call sends an encoded RPC to the datacenter.
func (r *remoteDC) call(ctx context.Context, h rpc.Header, method string, args []byte, traits rpc.Traits) ([]byte, error) {
	var reply []byte
	var tried []rpc.Target
	err := r.do(ctx, traits.Idempotent, func(ctx context.Context, t rpc.Target) error {
		if h.Agent && method == router.FetchMethod && h.Hops != hopRelay && !slices.Contains(tried, t) { // another relay may have no route
			var stop func()
			ctx, stop = r.cancelIfOutpaced(ctx, t, tried)
			defer stop()
			tried = append(tried, t)
		}
		var err error
		if reply, err = r.route.Pool.Call(ctx, t, h, method, args); err != nil && errors.Is(context.Cause(ctx), errOutpaced) {
			h.Repeat = true
			return &rpc.ConnError{Target: t, Sent: true, Err: errOutpaced} // marks t as unreachable until its probe succeeds
		}
		return err
	})
	return reply, err
}

// streamEndedError is the result, possibly nil, of a stream that must not be opened again on another server.
type streamEndedError struct{ error }

// stream delivers a stream. It tries servers in turn until one sends a message. After that only the subscriber can resume it.
func (r *remoteDC) stream(ctx context.Context, h rpc.Header, method string, args []byte, deliver func([]byte) error) error {
	if !r.acquire(&r.streams) {
		return r.shed(&r.streams)
	}
	defer r.streams.release()
	return r.tryServers(true, func(t rpc.Target) error {
		defer r.monitorStream(t)()
		started := false
		err := r.route.Stream(ctx, t, h, method, args, func(body []byte) error {
			started = true
			return deliver(body)
		})
		if started || ctx.Err() != nil {
			return streamEndedError{err}
		}
		return err
	})
}

// shed counts a rejected request and returns its error.
func (r *remoteDC) shed(full *limiter) error {
	r.shedCount.Add(1)
	return rpc.Errorf(rpc.Limited, "datacenter %q is slow: limit of %d in-flight requests reached; try again later", r.name, full.max)
}

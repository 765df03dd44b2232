package federation

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"lictor/agent/router"
	"lictor/catalog/coordinate"
	"lictor/internal/retry"
	"lictor/internal/rpc"
	"lictor/internal/telemetry"
)

// remoteDC is another datacenter as a server sees it. What is under way to it is bounded, so that one that is slow costs
// this server little and others nothing.
type remoteDC struct {
	fed         *Federation
	name        string
	servers     *router.ServerList
	route       *router.Router // over roster; without a leader
	calls       limiter
	streams     limiter
	transfers   limiter
	circuitOpen atomic.Bool // all servers are out of reach; look is under way
	monitors    monitors
	requests    *telemetry.Counter
	shedCount   *telemetry.Counter

	mu            sync.Mutex    // guards what follows
	relay         *relaySearch  // nil: none has been looked for
	circuitClosed chan struct{} // closed when dark ends
}

// How much may be under way from one server to one datacenter. What is more is turned away at once.
const (
	maxCalls     = 1024
	maxStreams   = 4096
	maxTransfers = 8
)

// limiter counts what is under way.
type limiter struct {
	n   atomic.Int64
	max int64
}

// acquire makes place for one more, if there is any. Who has taken a place leaves it.
func (r *limiter) acquire() bool {
	if r.n.Add(1) > r.max {
		r.n.Add(-1)
		return false
	}
	return true
}

func (r *limiter) release() { r.n.Add(-1) }

// acquire takes a place in one of the rooms for a request that is about to be sent.
func (r *remoteDC) acquire(in *limiter) bool {
	entered := in.acquire()
	if entered {
		r.requests.Inc()
	}
	return entered
}

func newRemoteDC(f *Federation, name string) *remoteDC {
	r := &remoteDC{fed: f, name: name}
	r.monitors.streams = map[rpc.Target]*streamMonitor{}
	r.calls.max, r.streams.max, r.transfers.max = maxCalls, maxStreams, maxTransfers
	label := telemetry.Label{Name: "datacenter", Value: name}
	r.requests, r.shedCount = f.Metrics.Counter("rpc.cross-dc", label), f.Metrics.Counter("rpc.cross-dc.shed", label)
	r.route = f.route.ForDatacenter(name, f.wan, func(t rpc.Target) bool { return r.aliveWithin(t, 0) })
	r.servers = r.route.Servers
	return r
}

// do makes attempts at one server after the other until one answers. Which of them is asked does not matter: each sends
// on to its leader what is for that. Unless the call may be repeated, an attempt whose connection breaks under way is the
// last. While all servers are out of reach it fails at once with a lostError.
func (r *remoteDC) do(ctx context.Context, repeatable bool, try router.Attempt) error {
	if !r.acquire(&r.calls) {
		return r.shed(&r.calls)
	}
	defer r.calls.release()
	return r.tryServers(repeatable, func(t rpc.Target) error {
		return r.route.Try(ctx, t, func(ctx context.Context, t rpc.Target) error {
			doubt := time.AfterFunc(router.ProbeAfter, func() { r.probeWhilePending(ctx, t) })
			defer doubt.Stop()
			return try(ctx, t)
		})
	})
}

// transfer lets do stream from or to one server after the other until it gets a connection.
func (r *remoteDC) transfer(do func(choose func() (rpc.Target, bool)) error) error {
	if !r.acquire(&r.transfers) {
		return r.shed(&r.transfers)
	}
	defer r.transfers.release()
	return r.tryServers(false, func(t rpc.Target) error { return do(func() (rpc.Target, bool) { return t, true }) })
}

// tryServers is what deliver says, of attempts that somebody has made room for.
func (r *remoteDC) tryServers(repeatable bool, try func(t rpc.Target) error) error {
	lost := &unreachableError{r.name, nil}
	for left := len(r.servers.All()); left > 0; left-- {
		t, ok := r.servers.Best()
		if !ok || r.circuitOpen.Load() {
			break
		}
		err := try(t)
		var broken *rpc.ConnError
		if !errors.As(err, &broken) {
			if r.recordResult(t, err) && left > 1 && repeatable {
				continue
			}
			return r.finalError(err)
		}
		if !r.route.ShouldRetry(err, t, repeatable) {
			return router.OutcomeUnknown(err, repeatable)
		}
		lost.cause = err
	}
	r.openCircuit()
	return lost
}

// recordResult notes what its answer tells of a server, and tells whether another one may have a leader where this one has none.
func (r *remoteDC) recordResult(t rpc.Target, err error) (another bool) {
	if router.IsCanceled(err) {
		go r.alive(t)
	} else {
		r.servers.MarkHealthy(t.ID)
	}
	if err == nil || !router.IsNoLeader(err) && !(isNoRoute(err) && r.name == r.fed.Cfg.Node.Datacenter) {
		return false
	}
	r.servers.MarkLeaderless(t.ID)
	next, ok := r.servers.Best()
	return ok && router.IsNoLeader(err) && r.servers.IsHealthy(next.ID)
}

// unreachableError tells that no server of a datacenter is in reach.
type unreachableError struct {
	datacenter string
	cause      error // nil if that was found out before
}

// unreachableText is how the error begins: by these words clients tell it from a datacenter that is not known, and try again.
const unreachableText = "Remote DC has no server currently reachable"

// Error implements error.
func (e *unreachableError) Error() string {
	text := fmt.Sprintf("%s (%s)", unreachableText, e.datacenter)
	if e.cause != nil {
		text += ": " + e.cause.Error()
	}
	return text
}

// ErrorCode is the error's code.
func (*unreachableError) ErrorCode() string { return string(rpc.NoDatacenter) }

// isNoRoute tells an error of who does not reach a datacenter from that of one which was reached and has no leader: see plain.
func isNoRoute(err error) bool {
	return rpc.CodeOf(err) == rpc.NoDatacenter &&
		(strings.HasPrefix(err.Error(), rpc.ErrNoDatacenter.Error()) || strings.HasPrefix(err.Error(), unreachableText))
}

// finalError words an error so that its reader need not try again: that has been done there.
func (r *remoteDC) finalError(err error) error {
	var broken *rpc.ConnError
	switch {
	case errors.As(err, &broken):
		return &unreachableError{r.name, err}
	case err != nil && router.IsNoLeader(err):
		return rpc.Errorf(rpc.NoDatacenter, "datacenter %q: %s", r.name, err)
	}
	return err
}

// The pauses between looks at a datacenter that is dark.
const (
	minRecoveryBackoff = 250 * time.Millisecond
	maxRecoveryBackoff = 4 * time.Second
	pingTimeout        = 5 * time.Second
)

// openCircuit notes that all servers are out of reach. From then on nobody waits for them, and one goroutine looks whether one has
// come back; it ends then, or with the agent.
func (r *remoteDC) openCircuit() {
	if len(r.servers.All()) == 0 {
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if !r.circuitOpen.Swap(true) {
		r.circuitClosed = make(chan struct{})
		r.fed.Tasks.Go(r.awaitRecovery)
	}
}

// recovered is closed when servers that are all out of reach can be asked again; nil if they are not known to be.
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
	for pause := minRecoveryBackoff; r.fed.Ctx.Err() == nil; pause = min(2*pause, maxRecoveryBackoff) {
		changed := r.servers.Changed()
		list := r.servers.All()
		if len(list) == 0 || r.pingAny(list, changed) || !retry.Wait(r.fed.Ctx, changed, pause) {
			return
		}
	}
}

// pingAny tells whether a server answers. It asks all at once and returns with the first answer, or when changed is closed.
func (r *remoteDC) pingAny(list []rpc.Target, changed <-chan struct{}) bool {
	ctx, cancel := context.WithTimeout(r.fed.Ctx, pingTimeout)
	defer cancel()
	answers := make(chan bool, len(list))
	for _, t := range list {
		go func() { answers <- r.ping(ctx, t) }()
	}
	for range list {
		select {
		case there := <-answers:
			if there {
				return true
			}
		case <-changed:
			return false
		}
	}
	return false
}

// ping tells whether a server answers before ctx ends.
func (r *remoteDC) ping(ctx context.Context, t rpc.Target) bool {
	_, err := r.route.Pool.Call(ctx, t, rpc.Header{Datacenter: r.name, Hops: hopFinal}, coordinate.NamesMethod.Name, nil)
	var broken *rpc.ConnError
	if errors.As(err, &broken) || ctx.Err() != nil {
		return false
	}
	r.servers.MarkHealthy(t.ID)
	return true
}

// call brings an encoded call to a server.
func (r *remoteDC) call(ctx context.Context, h rpc.Header, method string, args []byte, kind rpc.Traits) ([]byte, error) {
	var reply []byte
	err := r.do(ctx, kind.Repeatable, func(ctx context.Context, t rpc.Target) error {
		var err error
		reply, err = r.route.Pool.Call(ctx, t, h, method, args)
		return err
	})
	return reply, err
}

// stream delivers what a server sends, until that ends.
func (r *remoteDC) stream(ctx context.Context, h rpc.Header, method string, args []byte, deliver func([]byte) error) error {
	if !r.acquire(&r.streams) {
		return r.shed(&r.streams)
	}
	defer r.streams.release()
	t, ok := r.servers.Best()
	if !ok || r.circuitOpen.Load() {
		return &unreachableError{r.name, nil}
	}
	defer r.monitorStream(t)()
	return r.finalError(r.route.Stream(ctx, t, h, method, args, deliver))
}

// shed turns away what is too much.
func (r *remoteDC) shed(full *limiter) error {
	r.shedCount.Add(1)
	return rpc.Errorf(rpc.Limited, "datacenter %q is slow: this server already waits for %d answers from there, and asks no more", r.name, full.max)
}

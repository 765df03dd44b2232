package federation

import (
	"context"
	"sync"
	"time"

	"lictor/agent/router"
	"lictor/internal/foundation/retry"
	"lictor/internal/rpc"
)

// Connections to a host that lost power stay silent, and timing out each server and relay in turn takes half a minute. So a
// server with a pending request is probed early. If it stays silent, the other servers are probed and a relay is sought in
// parallel.
const (
	probeInterval = 2 * time.Second         // between probes while a request is pending
	headStart     = 1500 * time.Millisecond // wait for a new datacenter before searching for a relay
)

// monitors tracks the background probing of a datacenter's servers.
type monitors struct {
	mu           sync.Mutex // guards the fields below
	lastProbeAll time.Time  // rate limits probeAll
	streams      map[rpc.Target]*streamMonitor
}

// streamMonitor probes one server on behalf of all its streams, which may be idle for long.
type streamMonitor struct {
	streams int
	end     context.CancelFunc
}

// probeWhilePending probes a server until a probe fails or the request completes and cancels ctx.
func (r *remoteDC) probeWhilePending(ctx context.Context, t rpc.Target) {
	for r.alive(t) && retry.Sleep(ctx, probeInterval) == nil {
	}
}

// monitorStream probes a server while it has open streams. Call leave when the stream ends.
func (r *remoteDC) monitorStream(t rpc.Target) (leave func()) {
	r.monitors.mu.Lock()
	defer r.monitors.mu.Unlock()
	v := r.monitors.streams[t]
	if v == nil {
		ctx, end := context.WithCancel(r.fed.cfg.Context)
		v = &streamMonitor{end: end}
		r.monitors.streams[t] = v
		r.fed.cfg.Go(func() { // ends with the last stream, or when a failed probe closes all streams
			if retry.Sleep(ctx, router.ProbeAfter) == nil {
				r.probeWhilePending(ctx, t)
			}
			r.monitors.mu.Lock()
			defer r.monitors.mu.Unlock()
			r.monitors.stop(t, v)
		})
	}
	v.streams++
	return func() {
		r.monitors.mu.Lock()
		defer r.monitors.mu.Unlock()
		if v.streams--; v.streams == 0 {
			r.monitors.stop(t, v)
		}
	}
}

// stop ends a monitor; later streams start a new one. The caller holds mu.
func (p *monitors) stop(t rpc.Target, v *streamMonitor) {
	v.end()
	if p.streams[t] == v {
		delete(p.streams, t)
	}
}

// alive probes a server. On failure, its pending RPCs and streams are aborted.
func (r *remoteDC) alive(t rpc.Target) bool { return r.aliveWithin(t, router.ProbeAfter) }

// aliveWithin is like alive but accepts a cached result newer than age.
func (r *remoteDC) aliveWithin(t rpc.Target, age time.Duration) bool {
	alive, found := r.servers.Probe(t, age, r.probe)
	switch {
	case found && !alive:
		r.disconnect(t)
	case found && !r.route.KnowsLeader(t):
		r.servers.MarkLeaderless(t.ID) // requests to it would block
	}
	return alive
}

// disconnect closes the connection to a dead server. It first opens the circuit if all servers are dead, so that aborted RPCs
// do not try each in turn.
func (r *remoteDC) disconnect(t rpc.Target) {
	if !r.servers.AnyAlive() {
		r.openCircuit()
	}
	r.route.Pool.DisconnectUnresponsive(t)
}

// probe pings a server. If that is slow, it also probes the others and searches for a relay.
func (r *remoteDC) probe(t rpc.Target) bool {
	suspicion := time.AfterFunc(router.SuspectAfter, func() {
		r.probeAll()
		r.findRelay()
	})
	defer suspicion.Stop()
	return r.route.Ping(t)
}

// initialProbe checks a new datacenter before requests depend on it, because connecting through a firewall takes seconds to
// fail. If a relay is found first, it is used until a server responds.
func (r *remoteDC) initialProbe() {
	list := r.servers.All()
	if len(list) == 0 || r.circuitOpen.Load() {
		return
	}
	result := make(chan bool, 1)
	go func() { result <- r.pingAny(list, nil) }()
	for relayed := false; !relayed; relayed = r.findRelay().wait(r.fed.cfg.Context) != nil {
		select {
		case alive := <-result:
			if !alive {
				r.openCircuit()
			}
			return
		case <-time.After(headStart):
		}
	}
	select {
	case alive := <-result:
		if alive {
			return
		}
	default:
	}
	r.openCircuit()
	for _, t := range list {
		r.route.Pool.Retire(t) // release requests that are waiting to connect
	}
}

// probeAll probes every server in the background.
func (r *remoteDC) probeAll() {
	r.monitors.mu.Lock()
	recent := time.Since(r.monitors.lastProbeAll) < router.ProbeAfter
	if !recent {
		r.monitors.lastProbeAll = time.Now()
	}
	r.monitors.mu.Unlock()
	if recent || r.circuitOpen.Load() {
		return
	}
	for _, t := range r.servers.All() {
		go r.aliveWithin(t, 0) // skip the cache: they may have failed together
	}
}

package router

import (
	"context"
	"io"
	"maps"
	"slices"
	"sync"
	"time"

	"lictor/internal/foundation/retry"
	"lictor/internal/rpc"
)

// Timing of liveness probes.
const (
	ProbeAfter   = time.Second     // response delay that triggers a probe; also the lifetime of a probe result
	SuspectAfter = time.Second     // probe delay after which the other servers are probed too
	ProbeTimeout = 3 * time.Second // equal to the connect timeout
)

// probe is one liveness check, shared by concurrent callers.
type probe struct {
	start time.Time
	done  chan struct{} // closed when the fields below are set
	alive bool
	at    time.Time
}

// ended reports whether the probe has finished.
func (p *probe) ended() bool { return retry.Closed(p.done) }

// maxProbes limits the cache size, because replacement servers have new IDs.
const maxProbes = 64

// probeCache holds the latest probe of each server.
type probeCache struct {
	mu      sync.Mutex
	servers map[string]*probe // by node ID
}

// find implements ServerList.Probe.
func (p *probeCache) find(t rpc.Target, age time.Duration, check func(rpc.Target) bool) (alive, found bool) {
	p.mu.Lock()
	last := p.servers[t.ID]
	known := last != nil && (!last.ended() || time.Since(last.at) < age)
	if !known {
		if len(p.servers) >= maxProbes {
			maps.DeleteFunc(p.servers, func(_ string, p *probe) bool { return p.ended() })
		}
		last = &probe{start: time.Now(), done: make(chan struct{})}
		p.servers[t.ID] = last
	}
	p.mu.Unlock()
	if known {
		<-last.done
		return last.alive, false
	}
	last.alive, last.at = check(t), time.Now()
	close(last.done)
	return last.alive, true
}

// isSilent reports whether a server's latest probe is pending, or has failed for lack of a response.
func (p *probeCache) isSilent(id string) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	last := p.servers[id]
	return last != nil && (!last.ended() || (!last.alive && last.at.Sub(last.start) >= SuspectAfter))
}

// AnyAlive reports whether any server may be alive. Unless one is known to be, it waits for pending probes.
func (r *ServerList) AnyAlive() bool {
	var known, pending []*probe
	r.probes.mu.Lock()
	for _, t := range r.All() {
		switch p := r.probes.servers[t.ID]; {
		case p == nil:
		case p.ended():
			known = append(known, p)
		default:
			pending = append(pending, p)
		}
	}
	r.probes.mu.Unlock()
	for _, p := range known {
		if p.alive && time.Since(p.at) < ProbeTimeout { // newer than the last response of the server that just timed out
			return true
		}
	}
	for _, p := range pending {
		if <-p.done; p.alive {
			return true
		}
	}
	return !r.AllUnreachable()
}

// AllUnreachable reports whether every server is marked unreachable.
func (r *ServerList) AllUnreachable() bool {
	for _, t := range r.All() {
		if !r.isUnreachable(t.ID) {
			return false
		}
	}
	return true
}

// Probe reports whether t is alive, using a result newer than age or else calling check. ran reports whether it called check.
func (r *ServerList) Probe(t rpc.Target, age time.Duration, check func(rpc.Target) bool) (alive, ran bool) {
	return r.probes.find(t, age, check)
}

// nextProbeDelay is how long FirstResponding waits for a server before it also probes the next one.
const nextProbeDelay = 100 * time.Millisecond

// FirstResponding probes the servers other than skip in the order of Best, and returns the first that responds within SuspectAfter.
// Unlike sending the request itself to several servers, this adds no work to slow servers and counts towards no limit.
func (r *ServerList) FirstResponding(ctx context.Context, check func(rpc.Target) bool, skip ...rpc.Target) (rpc.Target, bool) {
	list := slices.DeleteFunc(slices.Clone(r.All()), func(t rpc.Target) bool { return slices.Contains(skip, t) })
	r.mu.Lock()
	slices.SortStableFunc(list, r.compareFailures)
	r.mu.Unlock()
	ctx, cancel := context.WithTimeout(ctx, SuspectAfter)
	defer cancel()
	responded := make(chan *rpc.Target, len(list)) // nil for a failed probe
	for next, failed := 0, 0; failed < len(list) && ctx.Err() == nil; next++ {
		if next < len(list) {
			go func(t *rpc.Target) {
				var age time.Duration
				if r.isUnreachable(t.ID) { // limits the dials during an outage
					age = MaxBackoff
				}
				if alive, _ := r.Probe(*t, age, check); !alive {
					t = nil
				}
				responded <- t
			}(&list[next])
		}
		select {
		case t := <-responded:
			if t != nil {
				return *t, true
			}
			failed++
		case <-time.After(nextProbeDelay):
		case <-ctx.Done():
		}
	}
	return rpc.Target{}, false
}

// alive pings a server, unless a result newer than age exists.
func (r *Router) alive(t rpc.Target, age time.Duration) bool {
	alive, _ := r.Servers.probes.find(t, age, r.Ping)
	return alive
}

// Unreachable reports whether another listed server refuses a ping, or leaves it unanswered for ProbeTimeout. Unlike the marks of
// the list, it is never true of a server that is only slow or has recovered. Callers share one ping per ProbeAfter.
func (r *Router) Unreachable(id string) bool {
	t, listed := r.Servers.Find(id)
	return listed && id != r.Servers.self && !r.alive(t, ProbeAfter)
}

// Ping reports whether a server responds. A slow server is marked unreachable meanwhile, so that other RPCs avoid it.
func (r *Router) Ping(t rpc.Target) bool {
	ctx, cancel := context.WithTimeout(r.ctx, ProbeTimeout)
	defer cancel()
	slow := time.AfterFunc(SuspectAfter, func() { r.Servers.markUnreachable(t.ID) })
	defer slow.Stop()
	switch {
	case r.Pool.Ping(ctx, t) == nil:
		r.Servers.MarkHealthy(t.ID)
	case r.ctx.Err() == nil: // ignore failures during shutdown
		r.Servers.markUnreachable(t.ID)
		return false
	}
	return true
}

// KnowsLeader reports whether a server knows a leader. It assumes so if there is no response within ProbeTimeout.
func (r *Router) KnowsLeader(t rpc.Target) bool {
	ctx, cancel := context.WithTimeout(r.ctx, ProbeTimeout)
	defer cancel()
	knows := true
	_ = r.Stream(ctx, t, rpc.Header{}, LeaderMethod, nil, func(id []byte) error { // only the first message matters
		knows = len(id) > 0
		return io.EOF
	})
	return knows
}

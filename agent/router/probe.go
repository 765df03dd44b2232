package router

import (
	"context"
	"io"
	"maps"
	"sync"
	"time"

	"lictor/internal/rpc"
)

// Timing of liveness probes.
const (
	ProbeAfter   = time.Second     // how long an answer may take before its server is asked whether it is there, and how long that is known
	SuspectAfter = time.Second     // how long that may take before the others are asked, too
	ProbeTimeout = 3 * time.Second // how long it may take at most: as long as it may take to connect
)

// probe is one attempt to find out whether a server is there, shared by all who want to know.
type probe struct {
	done  chan struct{} // closed when what follows is set
	alive bool
	at    time.Time
}

// ended tells whether it has been found out.
func (p *probe) ended() bool {
	select {
	case <-p.done:
		return true
	default:
		return false
	}
}

// maxProbes bounds how many servers something is remembered of, as they come and go with new ids.
const maxProbes = 64

// Proofs are what is known of which servers are there.
type probeCache struct {
	mu      sync.Mutex
	servers map[string]*probe // by id
}

// find tells whether a server is there: by what was found out less than age ago, or by prove. Found tells that it was this call that found out.
func (p *probeCache) find(t rpc.Target, age time.Duration, prove func(rpc.Target) bool) (there, found bool) {
	p.mu.Lock()
	last := p.servers[t.ID]
	known := last != nil && (!last.ended() || time.Since(last.at) < age)
	if !known {
		if len(p.servers) >= maxProbes {
			maps.DeleteFunc(p.servers, func(_ string, p *probe) bool { return p.ended() })
		}
		last = &probe{done: make(chan struct{})}
		p.servers[t.ID] = last
	}
	p.mu.Unlock()
	if known {
		<-last.done
		return last.alive, false
	}
	last.alive, last.at = prove(t), time.Now()
	close(last.done)
	return last.alive, true
}

// AnyAlive tells whether a server is there, or may be. It waits for what is being found out, unless one is known to be there.
func (r *ServerList) AnyAlive() bool {
	var known, open []*probe
	r.probes.mu.Lock()
	for _, t := range r.All() {
		switch p := r.probes.servers[t.ID]; {
		case p == nil:
		case p.ended():
			known = append(known, p)
		default:
			open = append(open, p)
		}
	}
	r.probes.mu.Unlock()
	for _, p := range known {
		if p.alive && time.Since(p.at) < ProbeTimeout { // later than the last word of who has just been found silent
			return true
		}
	}
	for _, p := range open {
		if <-p.done; p.alive {
			return true
		}
	}
	return !r.allUnreachable()
}

// allUnreachable tells whether all servers were out of reach, and none has shown since that it is there.
func (r *ServerList) allUnreachable() bool {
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

// alive tells whether a server shows that it is there, by what was found out less than age ago or by asking it.
func (r *Router) alive(t rpc.Target, age time.Duration) bool {
	there, _ := r.Servers.probes.find(t, age, r.Ping)
	return there
}

// Ping asks a server whether it is there. One that takes long is shunned meanwhile, for those who do not wait that long.
func (r *Router) Ping(t rpc.Target) bool {
	ctx, cancel := context.WithTimeout(r.ctx, ProbeTimeout)
	defer cancel()
	late := time.AfterFunc(SuspectAfter, func() { r.Servers.markUnreachable(t.ID) })
	defer late.Stop()
	switch {
	case r.Pool.Reach(ctx, t) == nil:
		r.Servers.MarkHealthy(t.ID)
	case r.ctx.Err() == nil: // else nobody wants to know
		r.Servers.markUnreachable(t.ID)
		return false
	}
	return true
}

// KnowsLeader asks a server who leads its datacenter. One that does not say within proofTime may know.
func (r *Router) KnowsLeader(t rpc.Target) bool {
	ctx, cancel := context.WithTimeout(r.ctx, ProbeTimeout)
	defer cancel()
	knows := true
	_ = r.Stream(ctx, t, rpc.Header{}, LeaderMethod, nil, func(id []byte) error { // knows is what there is to find out
		knows = len(id) > 0
		return io.EOF
	})
	return knows
}

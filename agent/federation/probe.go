package federation

import (
	"context"
	"sync"
	"time"

	"lictor/agent/router"
	"lictor/internal/retry"
	"lictor/internal/rpc"
)

// When machines lose power their connections say nothing, and to wait for the end of each, of one server after the other and
// then of the ways round, takes half a minute. So a server that owes an answer is doubted soon, and asked to show that it is there;
// one that stays silent is followed by all others of its datacenter at once, and by a search for a way round, all of which end together.
const (
	probeInterval = 2 * time.Second         // how often it is asked again, while the answer does not come
	headStart     = 1500 * time.Millisecond // how long a datacenter that appears may take to answer before a way round is looked for
)

// monitors is how the servers of a datacenter are watched.
type monitors struct {
	mu           sync.Mutex // guards what follows
	lastProbeAll time.Time  // when all were last asked
	streams      map[rpc.Target]*streamMonitor
}

// streamMonitor is a vigil at a server for all streams from there, which may rightly be silent for long.
type streamMonitor struct {
	streams int
	end     context.CancelFunc
}

// probeWhilePending doubts a server for as long as it owes an answer, which ends ctx.
func (r *remoteDC) probeWhilePending(ctx context.Context, t rpc.Target) {
	for r.alive(t) && retry.Sleep(ctx, probeInterval) == nil {
	}
}

// monitorStream doubts a server for as long as there are streams from it. Who has begun one calls leave when it has ended.
func (r *remoteDC) monitorStream(t rpc.Target) (leave func()) {
	r.monitors.mu.Lock()
	defer r.monitors.mu.Unlock()
	v := r.monitors.streams[t]
	if v == nil {
		ctx, end := context.WithCancel(r.fed.Ctx)
		v = &streamMonitor{end: end}
		r.monitors.streams[t] = v
		r.fed.Tasks.Go(func() { // ends with the last stream, which are all lost once the server is given up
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

// stop ends a vigil: streams that begin from now on need another one. The caller has locked mu.
func (p *monitors) stop(t rpc.Target, v *streamMonitor) {
	v.end()
	if p.streams[t] == v {
		delete(p.streams, t)
	}
}

// alive tells whether a server shows that it is there. One that does not is given up: the calls and streams at it fail.
func (r *remoteDC) alive(t rpc.Target) bool { return r.aliveWithin(t, router.ProbeAfter) }

// aliveWithin is there, which goes by what was found out less than age ago.
func (r *remoteDC) aliveWithin(t rpc.Target, age time.Duration) bool {
	there, found := r.servers.Probe(t, age, r.probe)
	switch {
	case found && !there:
		r.disconnect(t)
	case found && !r.route.KnowsLeader(t):
		r.servers.MarkLeaderless(t.ID) // who asks it would wait for one
	}
	return there
}

// disconnect ends the connection to a server that is not there. If it may be that none is, that is found out first: so calls that fail
// with this connection are not tried at one silent server after the other.
func (r *remoteDC) disconnect(t rpc.Target) {
	if !r.servers.AnyAlive() {
		r.openCircuit()
	}
	r.route.Pool.GiveUp(t)
}

// probe is there, for one who asks.
func (r *remoteDC) probe(t rpc.Target) bool {
	suspicion := time.AfterFunc(router.SuspectAfter, func() {
		r.probeAll()
		r.findRelay()
	})
	defer suspicion.Stop()
	return r.route.Ping(t)
}

// initialProbe finds out whether a datacenter whose servers have just appeared is in reach, before anybody has to wait for that: it takes
// seconds until a connection to servers behind a firewall fails. A way round that is found first is taken until one of them answers.
func (r *remoteDC) initialProbe() {
	list := r.servers.All()
	if len(list) == 0 || r.circuitOpen.Load() {
		return
	}
	answer := make(chan bool, 1)
	go func() { answer <- r.pingAny(list, nil) }()
	for round := false; !round; round = r.findRelay().wait(r.fed.Ctx) != nil {
		select {
		case there := <-answer:
			if !there {
				r.openCircuit()
			}
			return
		case <-time.After(headStart):
		}
	}
	select {
	case there := <-answer:
		if there {
			return
		}
	default:
	}
	r.openCircuit()
	for _, t := range list {
		r.route.Pool.Retire(t) // nobody goes on waiting for a connection
	}
}

// probeAll finds out of all servers whether they are there, and does not wait for that.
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
		go r.aliveWithin(t, 0) // what they said a moment ago may have been their last word, too
	}
}

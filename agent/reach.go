package agent

import (
	"context"
	"maps"
	"sync"
	"time"

	"lictor/catalog/coordinate"
	"lictor/internal/retry"
	"lictor/internal/rpc"
)

// When machines lose power their connections say nothing, and to wait for the end of each, of one server after the other and
// then of the ways round, takes half a minute. So a server that owes an answer is doubted soon, and asked to show that it is there;
// one that stays silent is followed by all others of its datacenter at once, and by a search for a way round, all of which end together.
const (
	doubtAfter   = time.Second             // how long an answer may take before its server is asked whether it is there, and how long that is known
	askEvery     = 2 * time.Second         // how often it is asked again, while the answer does not come
	suspectAfter = time.Second             // how long that may take before the others are asked, too
	proofTime    = 3 * time.Second         // how long it may take at most: as long as it may take to connect
	headStart    = 1500 * time.Millisecond // how long a datacenter that appears may take to answer before a way round is looked for
)

// A proof is one attempt to find out whether a server is there, shared by all who want to know.
type proof struct {
	done  chan struct{} // closed when what follows is set
	there bool
	at    time.Time
}

// ended tells whether it has been found out.
func (p *proof) ended() bool {
	select {
	case <-p.done:
		return true
	default:
		return false
	}
}

// provedMost bounds how many servers something is remembered of, as they come and go with new ids.
const provedMost = 64

// Proofs are what is known of which servers are there.
type proofs struct {
	mu      sync.Mutex
	servers map[string]*proof // by id
}

// find tells whether a server is there: by what was found out less than age ago, or by prove. Found tells that it was this call that found out.
func (p *proofs) find(t rpc.Target, age time.Duration, prove func(rpc.Target) bool) (there, found bool) {
	p.mu.Lock()
	last := p.servers[t.ID]
	known := last != nil && (!last.ended() || time.Since(last.at) < age)
	if !known {
		if len(p.servers) >= provedMost {
			maps.DeleteFunc(p.servers, func(_ string, p *proof) bool { return p.ended() })
		}
		last = &proof{done: make(chan struct{})}
		p.servers[t.ID] = last
	}
	p.mu.Unlock()
	if known {
		<-last.done
		return last.there, false
	}
	last.there, last.at = prove(t), time.Now()
	close(last.done)
	return last.there, true
}

// A proving is how the servers of a datacenter are watched.
type proving struct {
	mu     sync.Mutex // guards what follows
	all    time.Time  // when all were last asked
	vigils map[rpc.Target]*vigilance
}

// A vigilance is a vigil at a server for all streams from there, which may rightly be silent for long.
type vigilance struct {
	streams int
	end     context.CancelFunc
}

// vigil doubts a server for as long as it owes an answer, which ends ctx.
func (r *distant) vigil(ctx context.Context, t rpc.Target) {
	for r.there(t) && retry.Sleep(ctx, askEvery) == nil {
	}
}

// attend doubts a server for as long as there are streams from it. Who has begun one calls leave when it has ended.
func (r *distant) attend(t rpc.Target) (leave func()) {
	r.proving.mu.Lock()
	defer r.proving.mu.Unlock()
	v := r.proving.vigils[t]
	if v == nil {
		ctx, end := context.WithCancel(r.agent.ctx)
		v = &vigilance{end: end}
		r.proving.vigils[t] = v
		r.agent.running.Go(func() { // ends with the last stream, which are all lost once the server is given up
			if retry.Sleep(ctx, doubtAfter) == nil {
				r.vigil(ctx, t)
			}
			r.proving.mu.Lock()
			defer r.proving.mu.Unlock()
			r.proving.dismiss(t, v)
		})
	}
	v.streams++
	return func() {
		r.proving.mu.Lock()
		defer r.proving.mu.Unlock()
		if v.streams--; v.streams == 0 {
			r.proving.dismiss(t, v)
		}
	}
}

// dismiss ends a vigil: streams that begin from now on need another one. The caller has locked mu.
func (p *proving) dismiss(t rpc.Target, v *vigilance) {
	v.end()
	if p.vigils[t] == v {
		delete(p.vigils, t)
	}
}

// there tells whether a server shows that it is there. One that does not is given up: the calls and streams at it fail.
func (r *distant) there(t rpc.Target) bool { return r.thereWithin(t, doubtAfter) }

// thereWithin is there, which goes by what was found out less than age ago.
func (r *distant) thereWithin(t rpc.Target, age time.Duration) bool {
	there, found := r.roster.proofs.find(t, age, r.prove)
	switch {
	case found && !there:
		r.giveUp(t)
	case found && !r.route.knowsLeader(t):
		r.roster.pass(t.ID) // who asks it would wait for one
	}
	return there
}

// giveUp ends the connection to a server that is not there. If it may be that none is, that is found out first: so calls that fail
// with this connection are not tried at one silent server after the other.
func (r *distant) giveUp(t rpc.Target) {
	if !r.anyThere() {
		r.darken()
	}
	r.route.pool.GiveUp(t)
}

// anyThere tells whether a server is there, or may be. It waits for what is being found out, unless one is known to be there.
func (r *distant) anyThere() bool {
	var known, open []*proof
	r.roster.proofs.mu.Lock()
	for _, t := range r.roster.all() {
		switch p := r.roster.proofs.servers[t.ID]; {
		case p == nil:
		case p.ended():
			known = append(known, p)
		default:
			open = append(open, p)
		}
	}
	r.roster.proofs.mu.Unlock()
	for _, p := range known {
		if p.there && time.Since(p.at) < proofTime { // later than the last word of who has just been found silent
			return true
		}
	}
	for _, p := range open {
		if <-p.done; p.there {
			return true
		}
	}
	return !r.allShunned()
}

// prove is there, for one who asks.
func (r *distant) prove(t rpc.Target) bool {
	suspicion := time.AfterFunc(suspectAfter, func() {
		r.suspect()
		r.seek()
	})
	defer suspicion.Stop()
	return r.route.reaches(t)
}

// meet finds out whether a datacenter whose servers have just appeared is in reach, before anybody has to wait for that: it takes
// seconds until a connection to servers behind a firewall fails. A way round that is found first is taken until one of them answers.
func (r *distant) meet() {
	list := r.roster.all()
	if len(list) == 0 || r.dark.Load() {
		return
	}
	answer := make(chan bool, 1)
	go func() { answer <- r.anyAnswers(list, nil) }()
	for round := false; !round; round = r.seek().wait(r.agent.ctx) != nil {
		select {
		case there := <-answer:
			if !there {
				r.darken()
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
	r.darken()
	for _, t := range list {
		r.route.pool.Retire(t) // nobody goes on waiting for a connection
	}
}

// suspect finds out of all servers whether they are there, and does not wait for that.
func (r *distant) suspect() {
	r.proving.mu.Lock()
	recent := time.Since(r.proving.all) < doubtAfter
	if !recent {
		r.proving.all = time.Now()
	}
	r.proving.mu.Unlock()
	if recent || r.dark.Load() {
		return
	}
	for _, t := range r.roster.all() {
		go r.thereWithin(t, 0) // what they said a moment ago may have been their last word, too
	}
}

// allShunned tells whether all servers were out of reach, and none has shown since that it is there.
func (r *distant) allShunned() bool {
	for _, t := range r.roster.all() {
		if !r.roster.isShunned(t.ID) {
			return false
		}
	}
	return true
}

// A search is one for a way to a datacenter through another one, shared by all who want to know.
type search struct {
	done chan struct{} // closed when what follows is set
	hub  *distant      // nil: there is none
	at   time.Time
}

// How long a way round is gone before it is looked for anew, and how long it is known that there is none.
const (
	wayKept   = 10 * time.Second
	noWayKept = time.Second
)

// hubsMost bounds how many datacenters are asked for a way: the own one and three others.
const hubsMost = 4

// seek looks for a way round, unless that is known. It does not wait.
func (r *distant) seek() *search {
	r.searching.Lock()
	defer r.searching.Unlock()
	if s := r.way; s != nil {
		select {
		case <-s.done:
			if s.hub != nil && time.Since(s.at) < wayKept && !s.hub.dark.Load() || s.hub == nil && time.Since(s.at) < noWayKept {
				return s
			}
		default:
			return s
		}
	}
	s := &search{done: make(chan struct{})}
	r.way = s
	go func() {
		s.hub = r.search()
		s.at = time.Now()
		close(s.done)
	}()
	return s
}

// wait blocks for the outcome of a search; nil is that there is no way, or the end of ctx.
func (s *search) wait(ctx context.Context) *distant {
	select {
	case <-s.done:
		return s.hub
	case <-ctx.Done():
		return nil
	}
}

// lose forgets a way that is none any more.
func (r *distant) lose(hub *distant) {
	r.searching.Lock()
	defer r.searching.Unlock()
	if s := r.way; s != nil {
		select {
		case <-s.done:
			if s.hub == hub {
				r.way = nil
			}
		default:
		}
	}
}

// search asks the neighbours and the nearest other datacenters whether they reach this one, and returns the first that does.
func (r *distant) search() *distant {
	ctx, cancel := context.WithTimeout(r.agent.ctx, proofTime+suspectAfter)
	defer cancel()
	hubs := r.agent.server.federation.hubs(r)
	found := make(chan *distant, len(hubs))
	for _, hub := range hubs {
		go func() {
			_, err := hub.call(ctx, rpc.Header{Datacenter: r.name, Hops: through}, coordinate.NamesMethod.Name, nil, rpc.Traits{Repeatable: true})
			if rpc.CodeOf(err) == rpc.NoDatacenter || ctx.Err() != nil {
				hub = nil
			}
			found <- hub
		}()
	}
	for range hubs {
		if hub := <-found; hub != nil {
			return hub
		}
	}
	return nil
}

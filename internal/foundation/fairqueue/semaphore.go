package fairqueue

import (
	"context"
	"sync"
	"time"
)

// A Semaphore grants units of a resource, such as bytes. Waiting callers get equal amounts, and a small request overtakes large
// ones, also those of its own caller. A request above the capacity runs alone. It is safe for concurrent use.
//
// Its tables have one item for each request that waits or holds a grant, so the limits on open requests bound them.
type Semaphore struct {
	capacity, perCaller int64

	mu       sync.Mutex // guards the fields below
	used     int64
	usedBy   map[Caller]int64 // empty unless perCaller is set
	waiting  map[Caller]*flow
	eligible fairOrder[*flow] // the waiting callers that are below perCaller
}

// A flow is the waiting requests of one caller.
type flow struct {
	caller  Caller
	tickets fairOrder[*ticket]
	place   *place[*flow] // nil unless it is eligible
}

// A ticket is a waiting request.
type ticket struct {
	size    int64
	since   time.Time
	granted chan struct{}
}

// NewSemaphore returns a semaphore with a capacity. A caller that holds perCaller units or more must wait; 0 means no such limit.
func NewSemaphore(capacity, perCaller int64) *Semaphore {
	return &Semaphore{capacity: capacity, perCaller: perCaller, usedBy: map[Caller]int64{}, waiting: map[Caller]*flow{}}
}

// TryAcquire takes n units if they are free and nobody waits for them, and reports whether it did.
func (s *Semaphore) TryAcquire(c Caller, n int64) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.eligible.empty() || !s.fits(n) || s.atLimit(c) {
		return false
	}
	s.charge(c, n)
	return true
}

// Acquire blocks until it has taken n units, or returns the error of ctx.
func (s *Semaphore) Acquire(ctx context.Context, c Caller, n int64) error {
	if s.TryAcquire(c, n) {
		return nil
	}
	p := s.enqueue(c, n)
	select {
	case <-p.item.granted:
		return nil
	case <-ctx.Done():
		s.cancel(c, p)
		return ctx.Err()
	}
}

// Release returns n units that c has acquired.
func (s *Semaphore) Release(c Caller, n int64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.charge(c, -n)
	s.dispatch(c)
}

func (s *Semaphore) enqueue(c Caller, n int64) *place[*ticket] {
	s.mu.Lock()
	defer s.mu.Unlock()
	f := s.waiting[c]
	if f == nil {
		f = &flow{caller: c}
		s.waiting[c] = f
	}
	p := f.tickets.add(&ticket{size: n, since: time.Now(), granted: make(chan struct{})}, n)
	s.dispatch(c)
	return p
}

func (s *Semaphore) cancel(c Caller, p *place[*ticket]) {
	s.mu.Lock()
	defer s.mu.Unlock()
	select {
	case <-p.item.granted:
		s.charge(c, -p.item.size)
	default:
		s.waiting[c].tickets.remove(p)
	}
	s.dispatch(c)
}

func (s *Semaphore) fits(n int64) bool { return s.used == 0 || s.used+n <= s.capacity }

func (s *Semaphore) atLimit(c Caller) bool { return s.perCaller > 0 && s.usedBy[c] >= s.perCaller }

func (s *Semaphore) charge(c Caller, n int64) {
	s.used += n
	if s.perCaller == 0 {
		return
	}
	if s.usedBy[c] += n; s.usedBy[c] == 0 {
		delete(s.usedBy, c)
	}
}

// dispatch grants what fits, after a change to the grants or requests of one caller.
func (s *Semaphore) dispatch(changed Caller) {
	if f := s.waiting[changed]; f != nil {
		s.reposition(f)
	}
	for !s.eligible.empty() {
		f := s.eligible.first()
		t := f.tickets.first()
		if !s.fits(t.size) {
			return
		}
		s.eligible.serve()
		f.tickets.serve()
		f.place = nil
		s.charge(f.caller, t.size)
		close(t.granted)
		s.reposition(f)
	}
}

// reposition gives a flow the place that its first request deserves, or drops a flow without requests.
func (s *Semaphore) reposition(f *flow) {
	switch {
	case f.tickets.empty():
		if f.place != nil {
			s.eligible.remove(f.place)
		}
		delete(s.waiting, f.caller)
	case f.place != nil:
		s.eligible.shrink(f.place, f.tickets.first().size)
	case !s.atLimit(f.caller):
		f.place = s.eligible.add(f, f.tickets.first().size)
	}
}

// A Backlog describes the waiting requests of one caller.
type Backlog struct {
	Caller
	Requests int
	Longest  time.Duration // the wait of the oldest one so far
}

// Backlogs returns the callers that wait, in no order.
func (s *Semaphore) Backlogs() (all []Backlog) {
	s.mu.Lock()
	defer s.mu.Unlock()
	now := time.Now()
	for caller, f := range s.waiting {
		b := Backlog{Caller: caller, Requests: len(f.tickets.places)}
		for _, p := range f.tickets.places {
			b.Longest = max(b.Longest, now.Sub(p.item.since))
		}
		all = append(all, b)
	}
	return all
}

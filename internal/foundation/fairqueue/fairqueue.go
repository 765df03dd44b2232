// Package fairqueue makes expensive work take turns by caller, so that it delays neither small requests nor Raft and gossip.
//
// Work starts at once, and reports its progress with Work.Count. Once it proves expensive it needs a start permit, which limits the
// partial results in memory, and a seat, which limits the processors in use. A Semaphore grants both, and a Budget grants memory.
// Nothing here refuses a request. DESIGN.md has the reasons.
package fairqueue

import (
	"context"
	"runtime"
)

// A Lane separates kinds of work, because applications may share a token and an address.
type Lane uint8

// The lanes.
const (
	Requests Lane = iota // new requests of applications
	Watches              // updates of results that are already watched
	Agents               // DNS, anti-entropy and other requests that an agent makes for itself
	Exempt               // the cluster's own work, which never waits for a turn
)

// A Caller is the unit of fairness.
type Caller struct {
	Token  string // the secret, which must not be logged
	Source string // the client's host
	Lane   Lane
}

// A Queue shares the processors and the memory of one agent. It is safe for concurrent use.
type Queue struct {
	Memory *Budget

	starts  [Exempt]*Semaphore // by lane
	seats   *Semaphore
	yielder yielder
}

// New returns a queue that runs at most this many pieces of expensive work at a time. 0 means three quarters of GOMAXPROCS, rounded up.
func New(seats int) *Queue { return NewWithBudget(seats, 0, nil) }

// NewWithBudget is New with the ceiling of its Budget in bytes. That is at least 96 MiB. spareMemory returns how many more bytes
// the process can safely use, and must not block. If it is nil, there are none.
func NewWithBudget(seats int, ceiling int64, spareMemory func() int64) *Queue {
	if seats == 0 {
		procs := runtime.GOMAXPROCS(0)
		seats = procs - procs/4
	}
	const spareStarts = 6 // for other callers, beside two that use all their permits
	q := &Queue{seats: NewSemaphore(int64(seats), 0)}
	q.Memory = newBudget(max(ceiling, minCeiling))
	q.Memory.spareMemory = spareMemory
	for lane := range q.starts {
		q.starts[lane] = NewSemaphore(int64(2*seats+spareStarts), int64(seats))
	}
	return q
}

// Do runs fn on this goroutine and returns its error. fn must only compute: it may wait for nothing but a Mutex, and must not call Do.
//
// Work.Count may unwind fn, so fn must release its locks with defer and publish its result last. If ctx has ended, Do then returns
// ctx.Err(). If fn held a Mutex when it had to wait for its start permit, Do waits without the Mutex and calls fn again.
func (q *Queue) Do(ctx context.Context, caller Caller, fn func(*Work) error) error {
	w := &Work{queue: q, ctx: ctx, caller: caller}
	defer w.finish()
	for {
		unwound, err := w.attempt(fn)
		if !unwound {
			return err
		}
		if err := ctx.Err(); err != nil {
			return err
		}
		if err := w.awaitStart(); err != nil {
			return err
		}
	}
}

// Backlogs returns the callers whose work waits to start or for memory. A caller appears once for each thing that it waits for.
func (q *Queue) Backlogs() (all []Backlog) {
	for _, s := range q.starts {
		all = append(all, s.Backlogs()...)
	}
	return append(all, q.Memory.backlogs()...)
}

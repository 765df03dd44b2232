package fairqueue

import (
	"context"
	"time"

	"lictor/internal/foundation/linger"
)

// Costs for Work.Count, in bytes or their equivalent.
const (
	RowCost    = 256 // reading, filtering, decoding or encoding a row of unknown size
	LookupCost = 32  // a lookup by key, or a permission check
	// FreeCost is what work may cost before it takes turns, and also the cost between two looks at the clock.
	FreeCost = 256 * RowCost
)

// turnLength is how long work keeps its seat.
const turnLength = time.Millisecond

// finishTimeout limits work that continues only for the cache.
const finishTimeout = 30 * time.Second

// Work is one call of Queue.Do. Only the goroutine of that call may use it. A nil Work counts nothing.
type Work struct {
	queue  *Queue
	ctx    context.Context
	caller Caller

	cost       int       // since the last checkpoint
	earlier    int       // the cost before that
	held       *Mutex    // the one that was locked last
	turnStart  time.Time // valid while seated
	waitTime   time.Duration
	canceledAt time.Time // when finishTimeout began

	started, seated, waited, finished, forCache bool
}

// unwind is the panic value that ends an attempt. An iterator that merely stopped would make a truncated result look complete.
type unwind struct{}

// Count reports progress. It may wait for a turn or unwind the work (see Queue.Do), so the caller must not hold a sync.Mutex or run
// within a sync.Once.
func (w *Work) Count(cost int) {
	if w == nil {
		return
	}
	if w.cost += cost; w.cost > FreeCost {
		w.checkpoint()
	}
}

// Total returns the sum of the costs that Count has received.
func (w *Work) Total() int { return w.earlier + w.cost }

// Waited returns how long the work has waited for turns and mutexes, and whether it has waited at all.
func (w *Work) Waited() (time.Duration, bool) {
	if w == nil {
		return 0, false
	}
	return w.waitTime, w.waited
}

// FinishForCache lets the work continue after its context has ended, unless it has to wait to start or for a Mutex. The start permits
// therefore limit such work.
func (w *Work) FinishForCache() { w.forCache = true }

// abandoned reports whether the work's own caller no longer keeps it running.
func (w *Work) abandoned() bool {
	if w.ctx.Err() == nil {
		return false
	}
	if w.canceledAt.IsZero() {
		w.canceledAt = time.Now()
	}
	return !w.forCache || time.Since(w.canceledAt) >= finishTimeout
}

func (w *Work) checkpoint() {
	w.earlier, w.cost = w.earlier+w.cost, 0
	if w.caller.Lane == Exempt || w.finished {
		return
	}
	if w.abandoned() && !w.held.hasWaiters() {
		panic(unwind{})
	}
	w.started = w.started || (!w.queue.Memory.hasBacklog(w.caller, 0) && w.queue.starts[w.caller.Lane].TryAcquire(w.caller, 1))
	if !w.started && (w.held != nil || w.awaitStart() != nil) {
		panic(unwind{})
	}
	if w.seated {
		if time.Since(w.turnStart) < turnLength {
			return
		}
		w.leaveSeat()
	}
	w.takeSeat()
}

// attempt calls fn, and reports whether a checkpoint unwound it.
func (w *Work) attempt(fn func(*Work) error) (unwound bool, err error) {
	defer func() {
		cause := recover()
		if _, unwound = cause.(unwind); cause != nil && !unwound {
			panic(cause)
		}
	}()
	return false, fn(w)
}

func (w *Work) awaitStart() error {
	linger.Queued(w.ctx)
	start := time.Now()
	defer w.recordWait(start)
	for starts, memory := w.queue.starts[w.caller.Lane], w.queue.Memory; ; {
		if err := starts.Acquire(w.ctx, w.caller, 1); err != nil {
			return err
		}
		if w.started = !memory.hasBacklog(w.caller, time.Since(start)); w.started {
			return nil
		}
		starts.Release(w.caller, 1) // the backlog may wait for a stalled client
		if err := memory.awaitBacklog(w.ctx, w.caller); err != nil {
			return err
		}
	}
}

// takeSeat starts a turn. The wait needs no cancellation, because only started work competes for the seats.
func (w *Work) takeSeat() {
	if !w.queue.seats.TryAcquire(w.caller, 1) {
		start := time.Now()
		_ = w.queue.seats.Acquire(context.Background(), w.caller, 1) // fails only with its context
		w.recordWait(start)
	}
	w.waitTime += w.queue.yielder.yieldIfDue()
	w.seated, w.turnStart = true, time.Now()
}

func (w *Work) leaveSeat() {
	if w.seated {
		w.seated = false
		w.queue.yielder.add(time.Since(w.turnStart))
		w.queue.seats.Release(w.caller, 1)
	}
}

func (w *Work) recordWait(start time.Time) {
	w.waited = true
	w.waitTime += time.Since(start)
}

func (w *Work) finish() {
	w.finished = true
	w.leaveSeat()
	if w.started {
		w.queue.starts[w.caller.Lane].Release(w.caller, 1)
	}
}

package view

import (
	"context"
	"sync"
	"time"

	"lictor/internal/state"
)

// An outcome is what a question to the servers has led to.
type outcome struct {
	result *Result
	meta   state.ReadMeta
	err    error
}

// flights lets those who ask the same at the same moment share questions to the servers, so that few are under way. A caller only rides on a
// question that begins after it has come.
type flights struct {
	mu      sync.Mutex    // guards what follows
	running int           // questions under way
	last    question      // the last one that has begun
	open    bool          // it is still under way
	took    time.Duration // how long the last answer took
	next    *flight       // not begun yet
}

// A question is known by its number.
type question struct {
	number uint64
	begun  time.Time
}

// A flight is one question for several callers.
type flight struct {
	done   chan struct{}
	out    outcome // set before done is closed
	ctx    context.Context
	cancel context.CancelFunc
	riders int         // guarded by flights.mu
	late   *time.Timer // begins the flight although the one before it is still under way
}

// patience is how long a question waits for the one before it to be answered: a server that hangs holds up only those who have asked it.
// So that few questions meet at such a server, it is longer the more are under way.
func patience(running int) time.Duration {
	return time.Millisecond * time.Duration(max(1, running/32))
}

// atOnce is how many questions may be under way without waiting for one another where an answer takes so long: none beside another in
// this datacenter, and one for each millisecond of the way to another.
func atOnce(took time.Duration) int { return int(min(took/time.Millisecond, 64)) }

// join blocks until a question that began after the call is answered, or ctx is done. A question for one is asked by its
// caller, one for several by a goroutine of its own, which the end of the views or the last caller's going away ends.
func (f *flights) join(ctx context.Context, v *Views, ask func(context.Context) outcome) outcome {
	f.mu.Lock()
	mine := f.next
	if mine == nil {
		now := time.Now()
		wait := patience(f.running) - now.Sub(f.last.begun)
		if !f.open || wait <= 0 || f.running < atOnce(f.took) {
			q := f.begin(now)
			f.mu.Unlock()
			defer f.landed(q, v, ask)
			return alone(ctx, v, ask)
		}
		mine = &flight{done: make(chan struct{})}
		mine.ctx, mine.cancel = context.WithCancel(v.ctx)
		mine.late = time.AfterFunc(wait, func() { f.depart(mine, v, ask) })
		f.next = mine
	}
	mine.riders++
	f.mu.Unlock()
	select {
	case <-mine.done:
		return mine.out
	case <-ctx.Done():
		f.leave(mine)
		return outcome{err: ctx.Err()}
	}
}

// alone asks for one caller, whose ctx ends it, as the end of the views does.
func alone(ctx context.Context, v *Views, ask func(context.Context) outcome) outcome {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(v.ctx, cancel)()
	return ask(ctx)
}

// begin counts a question that begins. The caller holds f.mu.
func (f *flights) begin(now time.Time) question {
	f.running++
	f.last, f.open = question{f.last.number + 1, now}, true
	return f.last
}

// landed lets the next question begin, if there is one and the answer was to the one before it.
func (f *flights) landed(q question, v *Views, ask func(context.Context) outcome) {
	f.mu.Lock()
	f.running--
	f.took = time.Since(q.begun)
	next := f.next
	last := q.number == f.last.number
	if last {
		f.open = false
	}
	f.mu.Unlock()
	if last && next != nil {
		f.depart(next, v, ask)
	}
}

// depart begins a question, unless it has begun or nobody waits for it any more.
func (f *flights) depart(mine *flight, v *Views, ask func(context.Context) outcome) {
	f.mu.Lock()
	if f.next != mine {
		f.mu.Unlock()
		return
	}
	f.next = nil
	q := f.begin(time.Now())
	f.mu.Unlock()
	mine.late.Stop()
	fly := func() {
		mine.out = ask(mine.ctx)
		mine.cancel()
		close(mine.done)
		f.landed(q, v, ask)
	}
	if !v.spawn(fly) {
		mine.out = outcome{err: state.ErrStopped}
		mine.cancel()
		close(mine.done)
		f.landed(q, v, ask)
	}
}

// leave ends a question that nobody waits for any more.
func (f *flights) leave(mine *flight) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if mine.riders--; mine.riders > 0 {
		return
	}
	mine.cancel()
	if f.next == mine {
		mine.late.Stop()
		f.next = nil
	}
}

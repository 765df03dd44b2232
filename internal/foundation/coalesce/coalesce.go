// Package coalesce lets concurrent callers share one request without giving up freshness. Unlike with singleflight, a caller
// never gets the response to a request that was already in flight when it arrived: that response could predate a write
// that the caller has seen.
package coalesce

import (
	"context"
	"sync"
	"time"
)

const (
	maxUnqueued   = 64 // requests in flight up to which a slow link does not queue
	queueStepSize = 32 // requests in flight for each millisecond of queueing
)

// A Group coalesces interchangeable requests. Callers that arrive while a request is in flight form one batch, whose request
// starts when that one ends. The zero value has at most one request in flight.
type Group[T any] struct {
	// Overlap starts a batch after about a millisecond at the latest, so that a hung server blocks only the callers that were
	// already sent to it. It also allows one request in flight for each millisecond of latency without any queueing.
	Overlap bool
	// Spawn starts the goroutine of a batch; nil means the go statement. If it fails, the batch gets its error.
	Spawn func(func()) error

	mu       sync.Mutex // guards the fields below and batch.callers
	inFlight int
	newest   request       // the request that started last
	pending  bool          // newest is still in flight
	latency  time.Duration // of the request that ended last
	queued   *batch[T]     // nil if no caller is waiting for a request to start
}

type request struct {
	seq   uint64
	start time.Time
}

// A batch is the callers that share one request.
type batch[T any] struct {
	fn      func(context.Context) (T, error)
	ctx     context.Context
	cancel  context.CancelFunc
	callers int
	timer   *time.Timer // starts the request early; nil without Overlap

	done  chan struct{} // closed after value and err are set
	value T
	err   error
}

// Do returns the result of a request that started after Do was called. A caller that need not queue runs fn itself, with
// ctx. A batch runs the fn of its first caller, with a context that is canceled once all its callers have left; a caller
// leaves with ctx.Err() when ctx ends.
func (g *Group[T]) Do(ctx context.Context, fn func(context.Context) (T, error)) (T, error) {
	g.mu.Lock()
	if g.queued == nil && !g.enqueue(fn) {
		req := g.begin()
		g.mu.Unlock()
		defer func() { g.launch(g.finish(req)) }()
		return fn(ctx)
	}
	b := g.queued
	b.callers++
	g.mu.Unlock()
	select {
	case <-b.done:
		return b.value, b.err
	case <-ctx.Done():
		g.leave(b)
		var zero T
		return zero, ctx.Err()
	}
}

// enqueue opens a batch and reports true, unless a request may start at once. The caller holds g.mu.
func (g *Group[T]) enqueue(fn func(context.Context) (T, error)) bool {
	if !g.pending {
		return false
	}
	// The delay grows with the requests in flight, so that few pile up at a hung server.
	delay := time.Millisecond*time.Duration(max(1, g.inFlight/queueStepSize)) - time.Since(g.newest.start)
	if g.Overlap && (delay <= 0 || g.inFlight < int(min(g.latency/time.Millisecond, maxUnqueued))) {
		return false
	}
	b := &batch[T]{fn: fn, done: make(chan struct{})}
	b.ctx, b.cancel = context.WithCancel(context.Background())
	if g.Overlap {
		b.timer = time.AfterFunc(delay, func() { g.launch(b) })
	}
	g.queued = b
	return true
}

// dequeue closes b to new callers. It reports false if b has already started or was abandoned. The caller holds g.mu.
func (g *Group[T]) dequeue(b *batch[T]) bool {
	if g.queued != b {
		return false
	}
	g.queued = nil
	if b.timer != nil {
		b.timer.Stop()
	}
	return true
}

// begin records the start of a request. The caller holds g.mu.
func (g *Group[T]) begin() request {
	g.inFlight++
	g.newest, g.pending = request{g.newest.seq + 1, time.Now()}, true
	return g.newest
}

// finish records the end of a request, and returns the batch that was queued behind it, or nil.
func (g *Group[T]) finish(req request) *batch[T] {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.inFlight--
	g.latency = time.Since(req.start)
	if req.seq != g.newest.seq {
		return nil
	}
	g.pending = false
	return g.queued
}

// launch runs b, which may be nil, in a new goroutine.
func (g *Group[T]) launch(b *batch[T]) {
	if b == nil {
		return
	}
	if g.Spawn == nil {
		go g.run(b)
	} else if err := g.Spawn(func() { g.run(b) }); err != nil {
		g.mu.Lock()
		defer g.mu.Unlock()
		if g.dequeue(b) {
			b.err = err
			b.cancel()
			close(b.done)
		}
	}
}

// run makes the request of b, and then those of the batches that queue behind it.
func (g *Group[T]) run(b *batch[T]) {
	for b != nil {
		g.mu.Lock()
		if !g.dequeue(b) {
			g.mu.Unlock()
			return
		}
		req := g.begin()
		g.mu.Unlock()
		b.value, b.err = b.fn(b.ctx)
		b.cancel()
		close(b.done)
		b = g.finish(req)
	}
}

// leave removes a caller from b. The last one cancels the request, or keeps it from starting.
func (g *Group[T]) leave(b *batch[T]) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if b.callers--; b.callers == 0 {
		b.cancel()
		g.dequeue(b)
	}
}

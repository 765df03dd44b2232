package fairqueue

import (
	"context"
	"sync"
	"sync/atomic"
	"time"
)

const (
	// FreeBytes is the size up to which a message needs no Grant.
	FreeBytes = 256 << 10
	// minBudget is the capacity of each Budget of a Queue, unless the agent has memory for more.
	minBudget = 16 << 20
	// A lease lasts minLease, and four times as long for each capacity of overdue bytes, up to maxLeaseSteps times.
	minLease      = time.Second
	maxLeaseSteps = 2
)

// A Budget limits the bytes of the large messages in flight. One caller gets half of it, and a larger message counts as that half.
//
// A Grant is a lease, because its holder may wait for a peer that has stalled. When it is overdue, others may use its bytes. Leases get
// longer as overdue bytes add up, so that an agent that is merely slow does not admit more and more.
type Budget struct {
	bytes   *Semaphore
	overdue atomic.Int64
}

func newBudget(capacity int64) *Budget { return &Budget{bytes: NewSemaphore(capacity, capacity/2)} }

// A Grant is the right to hold a large message in memory. A nil Grant is valid, and holds nothing.
type Grant struct {
	budget *Budget
	caller Caller
	size   int64
	since  time.Time

	mu                sync.Mutex // guards the fields below
	timer             *time.Timer
	overdue, released bool
}

func isFree(c Caller, size int) bool { return size <= FreeBytes || c.Lane == Exempt }

func (b *Budget) charge(size int64) int64 { return min(size, b.bytes.perCaller) }

// Acquire blocks until a message of this size fits, or ctx ends. It must not be called within Queue.Do or Queue.Compute.
func (b *Budget) Acquire(ctx context.Context, c Caller, size int) (*Grant, error) {
	if isFree(c, size) {
		return nil, nil
	}
	if err := b.bytes.Acquire(ctx, c, b.charge(int64(size))); err != nil {
		return nil, err
	}
	return b.newGrant(c, size), nil
}

// TryAcquire is Acquire for a message that is already in memory. It reports false instead of waiting.
func (b *Budget) TryAcquire(c Caller, size int) (*Grant, bool) {
	if isFree(c, size) {
		return nil, true
	}
	if !b.bytes.TryAcquire(c, b.charge(int64(size))) {
		return nil, false
	}
	return b.newGrant(c, size), true
}

func (b *Budget) newGrant(c Caller, size int) *Grant {
	g := &Grant{budget: b, caller: c, size: int64(size), since: time.Now()}
	g.mu.Lock()
	defer g.mu.Unlock()
	g.timer = time.AfterFunc(minLease, g.checkLease)
	return g
}

// hasBacklog reports whether a request of c waits for a grant.
func (b *Budget) hasBacklog(c Caller) bool { return b.bytes.hasBacklog(c) }

// awaitBacklog blocks until the requests of c that wait now have their grants, or ctx ends.
func (b *Budget) awaitBacklog(ctx context.Context, c Caller) error {
	if !b.hasBacklog(c) {
		return nil
	}
	g, err := b.Acquire(ctx, c, int(b.bytes.perCaller)) // the largest request overtakes none
	g.Release()
	return err
}

func (g *Grant) checkLease() {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.released {
		return
	}
	b := g.budget
	steps := min(b.overdue.Load()/b.bytes.capacity, maxLeaseSteps)
	if time.Since(g.since) < minLease<<(2*steps) {
		g.timer.Reset(minLease)
		return
	}
	g.overdue = true
	b.overdue.Add(g.size)
	b.bytes.Release(g.caller, b.charge(g.size))
}

// Release ends the grant. Further calls do nothing.
func (g *Grant) Release() {
	if g == nil {
		return
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	switch {
	case g.released:
	case g.overdue:
		g.budget.overdue.Add(-g.size)
	default:
		g.timer.Stop()
		g.budget.bytes.Release(g.caller, g.budget.charge(g.size))
	}
	g.released = true
}

// ReleaseAfter ends the grant when ctx ends.
func (g *Grant) ReleaseAfter(ctx context.Context) {
	if g != nil {
		context.AfterFunc(ctx, g.Release)
	}
}

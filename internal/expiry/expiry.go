// Package expiry is an in-memory deadline queue. One goroutine on the leader processes it to expire items with a TTL.
// Deadlines run on a clock that stops during outages: see clock.go.
package expiry

import (
	"container/heap"
	"context"
	"log/slog"
	"sync"
	"time"

	"lictor/internal/foundation/retry"
	"lictor/internal/state"
)

// A Queue holds the deadlines of named items. It is safe for concurrent use.
type Queue struct {
	hooks  Hooks
	log    *slog.Logger
	wake   chan struct{} // capacity 1; signals that the earliest deadline changed, or an outage ended
	filled chan struct{} // capacity 1; signals that the queue is no longer empty

	mu          sync.Mutex        // guards the fields below
	timers      map[string]*timer // nil unless Run is active
	pending     timerHeap
	clock       clock
	outageEnded bool // the deadlines must be restarted before anything expires
}

// Hooks connects a Queue to the items that it expires. Run calls the hooks without holding the queue's lock.
type Hooks struct {
	// Load schedules the items that have no deadline yet. It is called every rescanInterval, and on an empty queue at the start of
	// Run and after an outage.
	Load func()
	// Confirm returns nil if renewals can reach the leader. It is called concurrently with the other hooks.
	Confirm func(context.Context) error
	// Due reports whether an item whose deadline has passed should expire. It may set a new deadline instead.
	Due func(Item) bool
	// Expire removes up to MaxBatch items. If it fails, they are retried after retryDelay.
	Expire func(context.Context, []Item) error
}

// Leadership returns a Hooks.Confirm that succeeds while log has a leader with a quorum. It normally uses the read lease.
func Leadership(log state.Log) func(context.Context) error {
	return func(ctx context.Context) error {
		_, err := log.ReadBarrier(ctx, state.ReadOptions{})
		return err
	}
}

// An Item identifies something with a deadline. Version distinguishes successive uses of one name.
type Item struct {
	Name    string
	Version uint64
}

// A timer is the deadline of one item.
type timer struct {
	Item
	deadline  time.Time
	heapIndex int // -1 while the item is being expired
}

const (
	retryDelay     = time.Second      // before a failed Expire is retried
	rescanInterval = 10 * time.Second // finds items that were not passed to Set, such as restored ones
	// MaxBatch is the maximum number of items in one call of Hooks.Expire.
	MaxBatch = 1024
)

// New returns a Queue that is idle until Run is called. It logs pauses and outages.
func New(hooks Hooks, log *slog.Logger) *Queue {
	return &Queue{hooks: hooks, log: log, wake: make(chan struct{}, 1), filled: make(chan struct{}, 1)}
}

// Run expires items until ctx is done. Each call starts with an empty queue and fills it with Hooks.Load.
func (q *Queue) Run(ctx context.Context) {
	defer q.reset(nil)
	q.reset(map[string]*timer{})
	var timekeeper sync.WaitGroup
	defer timekeeper.Wait()
	timekeeper.Go(func() { q.keepTime(ctx) })
	q.hooks.Load()
	rescan := time.NewTicker(rescanInterval)
	defer rescan.Stop()
	alarm := time.NewTimer(0)
	defer alarm.Stop()
	for {
		if q.mustRestart() {
			q.reset(map[string]*timer{})
			q.hooks.Load()
		}
		alarm.Reset(q.untilNext())
		select {
		case <-ctx.Done():
			return
		case <-q.wake:
		case <-rescan.C:
			q.hooks.Load()
		case <-alarm.C:
			q.expire(ctx, q.popDue(q.Now()))
		}
	}
}

// reset drops all deadlines.
func (q *Queue) reset(timers map[string]*timer) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.timers, q.pending, q.outageEnded = timers, nil, false
	q.clock.release()
}

func (q *Queue) mustRestart() bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.outageEnded
}

// Set sets or replaces the time that an item has left. It is a no-op unless Run is active, because Run starts with Hooks.Load.
func (q *Queue) Set(i Item, left time.Duration) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.timers != nil {
		q.set(i, left)
	}
}

// Extend is like Set, but returns false and changes nothing if the item is already being expired.
func (q *Queue) Extend(i Item, left time.Duration) bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.timers == nil {
		return true
	}
	if t := q.timers[i.Name]; t != nil && t.heapIndex < 0 {
		return false
	}
	q.set(i, left)
	return true
}

// Add is like Set, but does not replace an existing deadline for the same version.
func (q *Queue) Add(i Item, left time.Duration) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if t := q.timers[i.Name]; q.timers != nil && (t == nil || t.Version != i.Version) {
		q.set(i, left)
	}
}

// Has reports whether an item has a deadline.
func (q *Queue) Has(name string) bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.timers[name] != nil
}

// Remove drops an item's deadline, if it has one.
func (q *Queue) Remove(name string) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if t := q.timers[name]; t != nil && t.heapIndex >= 0 {
		heap.Remove(&q.pending, t.heapIndex)
	}
	delete(q.timers, name)
}

// Len returns the number of scheduled items. It is 0 unless Run is active.
func (q *Queue) Len() int {
	q.mu.Lock()
	defer q.mu.Unlock()
	return len(q.timers)
}

// set inserts or moves an item in the heap. The caller holds mu.
func (q *Queue) set(i Item, left time.Duration) {
	if q.clock.confirmed.IsZero() {
		q.clock.confirm()
		retry.Wake(q.filled)
	}
	t := q.timers[i.Name]
	if t == nil {
		t = &timer{heapIndex: -1}
		q.timers[i.Name] = t
	}
	t.Item, t.deadline = i, q.clock.now().Add(left)
	if t.heapIndex < 0 {
		heap.Push(&q.pending, t)
	} else {
		heap.Fix(&q.pending, t.heapIndex)
	}
	if t.heapIndex == 0 {
		retry.Wake(q.wake)
	}
}

// untilNext returns the time until the earliest deadline, or rescanInterval if there is none.
func (q *Queue) untilNext() time.Duration {
	q.mu.Lock()
	defer q.mu.Unlock()
	if len(q.pending) == 0 {
		return rescanInterval
	}
	left := max(0, q.pending[0].deadline.Sub(q.clock.now()))
	if q.clock.stoppedFor(time.Now()) > 0 {
		return max(left, confirmInterval)
	}
	return left
}

// popDue removes and returns up to MaxBatch items that should expire now.
func (q *Queue) popDue(now time.Time) []Item {
	var items []Item
	for len(items) < MaxBatch {
		i, ok := q.pop(now)
		if !ok {
			break
		}
		if q.hooks.Due(i) {
			items = append(items, i)
		} else {
			q.drop(i)
		}
	}
	return items
}

func (q *Queue) pop(now time.Time) (Item, bool) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.outageEnded || q.clock.stoppedFor(time.Now()) > 0 {
		return Item{}, false
	}
	if len(q.pending) == 0 || q.pending[0].deadline.After(now) {
		return Item{}, false
	}
	return heap.Pop(&q.pending).(*timer).Item, true
}

// drop removes a popped item, unless it has been rescheduled.
func (q *Queue) drop(i Item) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if t := q.timers[i.Name]; t != nil && t.heapIndex < 0 {
		delete(q.timers, i.Name)
	}
}

// expire calls Hooks.Expire, and reschedules the items if it fails.
func (q *Queue) expire(ctx context.Context, items []Item) {
	if len(items) == 0 {
		return
	}
	err := q.hooks.Expire(ctx, items)
	for _, i := range items {
		if err == nil {
			q.drop(i)
			continue
		}
		q.mu.Lock()
		if t := q.timers[i.Name]; t != nil && t.heapIndex < 0 {
			q.set(i, retryDelay)
		}
		q.mu.Unlock()
	}
}

// timerHeap is a min-heap of timers by deadline.
type timerHeap []*timer

func (d timerHeap) Len() int           { return len(d) }
func (d timerHeap) Less(i, j int) bool { return d[i].deadline.Before(d[j].deadline) }
func (d timerHeap) Swap(i, j int) {
	d[i], d[j] = d[j], d[i]
	d[i].heapIndex, d[j].heapIndex = i, j
}

// Push implements heap.Interface.
func (d *timerHeap) Push(x any) {
	t := x.(*timer)
	t.heapIndex = len(*d)
	*d = append(*d, t)
}

// Pop implements heap.Interface.
func (d *timerHeap) Pop() any {
	old := *d
	t := old[len(old)-1]
	t.heapIndex = -1
	*d = old[:len(old)-1]
	return t
}

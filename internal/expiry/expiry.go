// Package expiry is an in-memory deadline queue. One goroutine on the leader processes it to expire items with a TTL.
package expiry

import (
	"container/heap"
	"context"
	"sync"
	"time"
)

// A Queue holds the deadlines of named items. It is safe for concurrent use.
type Queue struct {
	hooks Hooks
	wake  chan struct{} // capacity 1; signals that the earliest deadline changed

	mu      sync.Mutex // guards timers and pending, which are nil unless Run is active
	timers  map[string]*timer
	pending timerHeap
}

// Hooks connects a Queue to the items that it expires. Run calls the hooks without holding the queue's lock.
type Hooks struct {
	// Load schedules the items that have no deadline yet. It is called at the start of Run and every rescanInterval.
	Load func()
	// Due reports whether an item whose deadline has passed should expire. It may set a new deadline instead.
	Due func(Item) bool
	// Expire removes up to MaxBatch items. If it fails, they are retried after retryDelay.
	Expire func(context.Context, []Item) error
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

// New returns a Queue that is idle until Run is called.
func New(hooks Hooks) *Queue { return &Queue{hooks: hooks, wake: make(chan struct{}, 1)} }

// Run expires items until ctx is done. Each call starts with an empty queue and fills it with Hooks.Load.
func (q *Queue) Run(ctx context.Context) {
	q.mu.Lock()
	q.timers, q.pending = map[string]*timer{}, nil
	q.mu.Unlock()
	defer q.stop()
	q.hooks.Load()
	rescan := time.NewTicker(rescanInterval)
	defer rescan.Stop()
	alarm := time.NewTimer(0)
	defer alarm.Stop()
	for {
		alarm.Reset(q.untilNext())
		select {
		case <-ctx.Done():
			return
		case <-q.wake:
		case <-rescan.C:
			q.hooks.Load()
		case <-alarm.C:
			q.expire(ctx, q.popDue(time.Now()))
		}
	}
}

func (q *Queue) stop() {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.timers, q.pending = nil, nil
}

// Set sets or replaces an item's deadline. It is a no-op unless Run is active, because Run starts with Hooks.Load.
func (q *Queue) Set(i Item, at time.Time) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.timers != nil {
		q.set(i, at)
	}
}

// Extend is like Set, but returns false and changes nothing if the item is already being expired.
func (q *Queue) Extend(i Item, at time.Time) bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.timers == nil {
		return true
	}
	if t := q.timers[i.Name]; t != nil && t.heapIndex < 0 {
		return false
	}
	q.set(i, at)
	return true
}

// Add is like Set, but does not replace an existing deadline for the same version.
func (q *Queue) Add(i Item, at time.Time) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if t := q.timers[i.Name]; q.timers != nil && (t == nil || t.Version != i.Version) {
		q.set(i, at)
	}
}

// Len returns the number of scheduled items. It is 0 unless Run is active.
func (q *Queue) Len() int {
	q.mu.Lock()
	defer q.mu.Unlock()
	return len(q.timers)
}

// set inserts or moves an item in the heap. The caller holds mu.
func (q *Queue) set(i Item, at time.Time) {
	t := q.timers[i.Name]
	if t == nil {
		t = &timer{heapIndex: -1}
		q.timers[i.Name] = t
	}
	t.Item, t.deadline = i, at
	if t.heapIndex < 0 {
		heap.Push(&q.pending, t)
	} else {
		heap.Fix(&q.pending, t.heapIndex)
	}
	if t.heapIndex == 0 {
		select {
		case q.wake <- struct{}{}:
		default:
		}
	}
}

// untilNext returns the time until the earliest deadline, or rescanInterval if there is none.
func (q *Queue) untilNext() time.Duration {
	q.mu.Lock()
	defer q.mu.Unlock()
	if len(q.pending) == 0 {
		return rescanInterval
	}
	return max(0, time.Until(q.pending[0].deadline))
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
			q.set(i, time.Now().Add(retryDelay))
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

package local

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"sync"
	"sync/atomic"

	"golang.org/x/sync/errgroup"
	"golang.org/x/sync/semaphore"
)

// maxConcurrentChanges limits the changes in flight, and with them the open files and the threads that a hung disk blocks.
const maxConcurrentChanges = 32

// maxBorrowedSlots limits the slots that all changes together use for further fsyncs, so that a hung disk leaves most to other changes.
const maxBorrowedSlots = 8

// A lockTable has a first-come, first-served lock for each key. It stores only the locks that are held or awaited.
type lockTable[K comparable] struct {
	mu    sync.Mutex // guards locks and keyLock.users
	locks map[K]*keyLock
}

type keyLock struct {
	held  chan struct{} // has one element while the lock is held
	users int
}

// acquire locks k. It fails only if ctx ends first.
func (t *lockTable[K]) acquire(ctx context.Context, k K) (unlock func(), err error) {
	t.mu.Lock()
	if t.locks == nil {
		t.locks = map[K]*keyLock{}
	}
	l := t.locks[k]
	if l == nil {
		l = &keyLock{held: make(chan struct{}, 1)}
		t.locks[k] = l
	}
	l.users++
	t.mu.Unlock()
	leave := func() {
		t.mu.Lock()
		defer t.mu.Unlock()
		if l.users--; l.users == 0 {
			delete(t.locks, k)
		}
	}
	select {
	case l.held <- struct{}{}:
		return func() { <-l.held; leave() }, nil
	case <-ctx.Done():
		leave()
		return nil, ctx.Err()
	}
}

// lock is acquire without a deadline.
func (t *lockTable[K]) lock(k K) (unlock func()) {
	unlock, _ = t.acquire(context.Background(), k)
	return unlock
}

// wait blocks until the current holders have released their locks.
func (t *lockTable[K]) wait() {
	t.mu.Lock()
	keys := slices.Collect(maps.Keys(t.locks))
	t.mu.Unlock()
	for _, k := range keys {
		t.lock(k)()
	}
}

// changeLocks order the changes of registrations. DESIGN.md gives the lock order.
type changeLocks struct {
	ids      lockTable[key]      // each guards a registration and its file
	slots    *semaphore.Weighted // one for each change in flight
	borrowed atomic.Int32        // slots that together holds or asks for
	ttlFiles lockTable[string]   // by path; each guards a file in checks/state
}

func compareKeys(a, b key) int { return cmp.Or(cmp.Compare(a.kind, b.kind), cmp.Compare(a.id, b.id)) }

// lock locks sorted, distinct IDs. It takes the slot last, so that the requests queued for one ID cannot use up the slots.
func (l *changeLocks) lock(ctx context.Context, keys []key) (unlock func(), err error) {
	var held []func()
	unlockIDs := func() {
		for _, release := range held {
			release()
		}
	}
	for _, k := range keys {
		release, err := l.ids.acquire(ctx, k)
		if err != nil {
			unlockIDs()
			return nil, err
		}
		held = append(held, release)
	}
	if err := l.slots.Acquire(ctx, 1); err != nil {
		unlockIDs()
		return nil, err
	}
	return func() { l.slots.Release(1); unlockIDs() }, nil
}

// together runs the tasks of a change, side by side as far as slots are free. It never waits for a slot, and returns one of the errors.
func (l *changeLocks) together(tasks []func() error) (err error) {
	var others errgroup.Group
	for i := 0; i < len(tasks) && err == nil; i++ {
		if l.borrowed.Add(1) <= maxBorrowedSlots && i < len(tasks)-1 && l.slots.TryAcquire(1) {
			others.Go(func() error {
				defer l.slots.Release(1)
				defer l.borrowed.Add(-1)
				return tasks[i]()
			})
			continue
		}
		l.borrowed.Add(-1)
		err = tasks[i]()
	}
	return cmp.Or(others.Wait(), err)
}

// lockAll waits for the changes and heartbeats in flight, and then counts as holding every ID lock. Later heartbeats proceed.
func (l *changeLocks) lockAll() (unlock func()) {
	_ = l.slots.Acquire(context.Background(), maxConcurrentChanges) // fails only if the context ends
	l.ttlFiles.wait()
	return func() { l.slots.Release(maxConcurrentChanges) }
}

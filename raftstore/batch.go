package raftstore

import (
	"context"
	"runtime"
	"sync"
	"time"

	"github.com/hashicorp/raft"
	"golang.org/x/sync/semaphore"
)

// maxWriteBytes limits the writes that Raft has but has not applied, unless a single one is larger. It bounds a log write, the WAL's
// buffer, and the uncommitted entries that a new leader may replace.
const maxWriteBytes = 8 << 20

// A batcher submits concurrent writes to Raft together (group commit), so that they share a log write, a message to each follower
// and a commit. Raft alone would sync the first write by itself while the others wait. The first caller yields the processor to
// other writers and then submits the whole batch, so a lone caller is not delayed.
type batcher struct {
	enqueue  func(entry []byte, wait time.Duration) raft.ApplyFuture
	busy     func() bool         // reports whether Raft's queue may be full
	inFlight *semaphore.Weighted // bytes, up to maxWriteBytes

	mu      sync.Mutex // guards waiting
	pending []*submission

	pool      sync.Pool
	submitted chan []*submission // writes whose callers wait on done
}

// A submission is one caller's write.
type submission struct {
	entry    []byte
	deadline time.Time // for entering Raft's queue; zero means none
	future   raft.ApplyFuture
	err      error
	done     chan struct{} // capacity 1
}

func newBatcher(enqueue func([]byte, time.Duration) raft.ApplyFuture, busy func() bool) *batcher {
	return &batcher{
		enqueue: enqueue, busy: busy, inFlight: semaphore.NewWeighted(maxWriteBytes), submitted: make(chan []*submission, 64),
		pool: sync.Pool{New: func() any { return &submission{done: make(chan struct{}, 1)} }},
	}
}

// apply writes an entry and blocks until Raft returns its result.
func (b *batcher) apply(entry []byte, deadline time.Time) (any, error) {
	size := min(int64(len(entry)), maxWriteBytes)
	if err := b.reserve(size, deadline); err != nil {
		return nil, err
	}
	defer b.inFlight.Release(size)
	s := b.pool.Get().(*submission)
	s.entry, s.deadline = entry, deadline
	b.mu.Lock()
	b.pending = append(b.pending, s)
	first := len(b.pending) == 1
	b.mu.Unlock()
	if first {
		runtime.Gosched() // let concurrent writers join the batch
		b.submit()
		s.wait()
	} else {
		<-s.done
	}
	var result any
	if s.err == nil {
		result = s.future.Response()
	}
	err := s.err
	*s = submission{done: s.done}
	b.pool.Put(s)
	return result, err
}

// reserve waits, in order of arrival, until a write fits in maxWriteBytes. A zero deadline means none.
func (b *batcher) reserve(size int64, deadline time.Time) error {
	if b.inFlight.TryAcquire(size) {
		return nil
	}
	ctx := context.Background()
	if !deadline.IsZero() {
		var cancel context.CancelFunc
		ctx, cancel = context.WithDeadline(ctx, deadline)
		defer cancel()
	}
	if b.inFlight.Acquire(ctx, size) != nil {
		return raft.ErrEnqueueTimeout
	}
	return nil
}

// submit enqueues all pending writes. The caller waits for the first, and deliverResults for the rest.
func (b *batcher) submit() {
	b.mu.Lock()
	batch := b.pending
	b.pending = nil
	b.mu.Unlock()
	for _, s := range batch {
		var timeout time.Duration
		if !s.deadline.IsZero() && b.busy() {
			if timeout = time.Until(s.deadline); timeout <= 0 {
				s.err = raft.ErrEnqueueTimeout
				continue
			}
		}
		s.future = b.enqueue(s.entry, timeout)
	}
	if len(batch) > 1 {
		b.submitted <- batch[1:]
	}
}

// wait blocks until the write has completed.
func (s *submission) wait() {
	if s.err == nil {
		s.err = s.future.Error()
	}
}

// deliverResults wakes callers as their writes complete, which happens in log order. It runs until stop.
func (b *batcher) deliverResults() {
	for batch := range b.submitted {
		for _, s := range batch {
			s.wait()
			s.done <- struct{}{}
		}
	}
}

// stop ends deliverResults. No call to apply may be in flight.
func (b *batcher) stop() { close(b.submitted) }

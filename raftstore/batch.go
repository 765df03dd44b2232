package raftstore

import (
	"context"
	"fmt"
	"runtime"
	"sync"
	"time"

	"github.com/hashicorp/raft"
	"golang.org/x/sync/semaphore"

	"lictor/internal/state"
)

// maxWriteBytes limits the writes that Raft has but has not applied, unless a single one is larger. It bounds a log write, the WAL's
// buffer, and the uncommitted entries that a new leader may replace.
const maxWriteBytes = 8 << 20

// A batcher submits concurrent writes to Raft together (group commit), so that they share a log write, a message to each follower
// and a commit. Raft alone would sync the first write by itself while the others wait. Each batch has a goroutine that yields the
// processor to other writers and then submits it, so a lone caller is not delayed. Only that goroutine waits for Raft, which cannot
// be interrupted, so callers can give up.
type batcher struct {
	enqueue  func(entry []byte, wait time.Duration) raft.ApplyFuture
	busy     func() bool         // reports whether Raft's queue may be full
	inFlight *semaphore.Weighted // bytes, up to maxWriteBytes
	flushes  *sync.WaitGroup     // counts the batches' goroutines, which end when Raft has completed their writes

	mu      sync.Mutex // guards pending
	pending []*submission
}

// A submission is one caller's write.
type submission struct {
	entry    []byte
	deadline time.Time       // for entering Raft's queue; zero means none
	abandon  context.Context // the caller stops waiting when it ends
	future   raft.ApplyFuture
	err      error
	done     chan struct{} // closed once future and err are final
}

// size returns the write's share of maxWriteBytes.
func (s *submission) size() int64 { return min(int64(len(s.entry)), maxWriteBytes) }

// errAbandoned means that a caller stopped waiting for a write that Raft may still commit.
var errAbandoned = fmt.Errorf("%w: a disk hangs, or too few servers can store the log; the write may or may not be applied", state.ErrOutcomeUnknown)

func newBatcher(enqueue func([]byte, time.Duration) raft.ApplyFuture, busy func() bool, flushes *sync.WaitGroup) *batcher {
	return &batcher{enqueue: enqueue, busy: busy, inFlight: semaphore.NewWeighted(maxWriteBytes), flushes: flushes}
}

// apply writes an entry and blocks until Raft returns its result or abandon ends. In the latter case it returns errAbandoned, or
// raft.ErrNotLeader if the write has not joined a batch.
func (b *batcher) apply(abandon context.Context, entry []byte, deadline time.Time) (any, error) {
	s := &submission{entry: entry, deadline: deadline, abandon: abandon, done: make(chan struct{})}
	if err := b.reserve(s); err != nil {
		return nil, err
	}
	b.mu.Lock()
	b.pending = append(b.pending, s)
	first := len(b.pending) == 1
	b.mu.Unlock()
	if first {
		b.flushes.Go(b.flush)
	}
	select {
	case <-s.done:
	case <-abandon.Done():
		return nil, errAbandoned
	}
	if s.err != nil {
		return nil, s.err
	}
	return s.future.Response(), nil
}

// reserve waits, in order of arrival, until a write fits in maxWriteBytes.
func (b *batcher) reserve(s *submission) error {
	if b.inFlight.TryAcquire(s.size()) {
		return nil
	}
	ctx := s.abandon
	if !s.deadline.IsZero() {
		var cancel context.CancelFunc
		ctx, cancel = context.WithDeadline(ctx, s.deadline)
		defer cancel()
	}
	switch err := b.inFlight.Acquire(ctx, s.size()); {
	case err == nil:
		return nil
	case s.abandon.Err() != nil:
		return raft.ErrNotLeader
	}
	return raft.ErrEnqueueTimeout
}

// flush submits all pending writes, and wakes their callers as they complete, which happens in log order. An abandoned write counts
// towards maxWriteBytes until then.
func (b *batcher) flush() {
	runtime.Gosched() // let concurrent writers join the batch
	b.mu.Lock()
	batch := b.pending
	b.pending = nil
	b.mu.Unlock()
	for _, s := range batch {
		s.future, s.err = b.submit(s)
	}
	for _, s := range batch {
		if s.err == nil {
			s.err = s.future.Error()
		}
		b.inFlight.Release(s.size())
		close(s.done)
	}
}

// submit puts a write in Raft's queue. It drops an abandoned write, which could otherwise follow its caller's next one.
func (b *batcher) submit(s *submission) (raft.ApplyFuture, error) {
	if s.abandon.Err() != nil {
		return nil, raft.ErrNotLeader
	}
	var timeout time.Duration
	if !s.deadline.IsZero() && b.busy() {
		timeout = time.Until(s.deadline)
		if timeout <= 0 {
			return nil, raft.ErrEnqueueTimeout
		}
	}
	return b.enqueue(s.entry, timeout), nil
}

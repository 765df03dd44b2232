package raftstore

import (
	"context"
	"fmt"
	"hash/maphash"
	"runtime"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"lictor/internal/foundation/fairqueue"
	"lictor/internal/rpc"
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
	busy     func() bool          // reports whether Raft's queue may be full
	inFlight *fairqueue.Semaphore // bytes, up to maxWriteBytes
	flushes  *sync.WaitGroup      // counts the batches' goroutines, which end when Raft has completed their writes

	mu      sync.Mutex // guards the fields below
	order   writeOrder
	pending []*submission
}

// A submission is one caller's write.
type submission struct {
	caller   fairqueue.Caller // zero for leader tasks
	size     int64            // its share of maxWriteBytes
	entry    []byte
	deadline time.Time       // for entering Raft's queue; zero means none
	abandon  context.Context // the caller stops waiting when it ends
	future   raft.ApplyFuture
	err      error
	done     chan struct{} // closed once future and err are final
}

// A writeOrder detects that one write of a caller has overtaken another.
type writeOrder struct {
	seed maphash.Seed
	// The latest arrival of a write that has joined a batch, by the hash of its caller. A full current replaces previous.
	current, previous map[uint64]time.Time
}

// maxOrderedCallers limits each table of a writeOrder.
const maxOrderedCallers = 8192

// overtaken records a write, and reports whether one that arrived later has preceded it.
func (o *writeOrder) overtaken(caller fairqueue.Caller, arrival time.Time) bool {
	key := maphash.Comparable(o.seed, caller)
	if o.current[key].After(arrival) || o.previous[key].After(arrival) {
		return true
	}
	if o.current[key] = arrival; len(o.current) == maxOrderedCallers {
		o.previous, o.current = o.current, map[uint64]time.Time{}
	}
	return false
}

// errAbandoned means that a caller stopped waiting for a write that Raft may still commit.
var errAbandoned = fmt.Errorf("%w: a disk hangs, or too few servers can store the log; the write may or may not be applied", state.ErrOutcomeUnknown)

func newBatcher(enqueue func([]byte, time.Duration) raft.ApplyFuture, busy func() bool, flushes *sync.WaitGroup) *batcher {
	return &batcher{enqueue: enqueue, busy: busy, inFlight: fairqueue.NewSemaphore(maxWriteBytes, 0), flushes: flushes,
		order: writeOrder{seed: maphash.MakeSeed(), current: map[uint64]time.Time{}}}
}

// WriteBacklogs returns the callers whose writes wait to enter Raft, in no order. Leader tasks have the zero Caller.
func (n *Node) WriteBacklogs() []fairqueue.Backlog { return n.batcher.inFlight.Backlogs() }

// apply writes an entry for the caller of ctx, and blocks until Raft returns its result or abandon ends. In the latter case it returns
// errAbandoned, or raft.ErrNotLeader if the write has not joined a batch. stamp, which may be nil, completes the entry on its turn.
func (b *batcher) apply(ctx, abandon context.Context, entry []byte, stamp func([]byte) []byte) (any, error) {
	s := &submission{caller: rpc.OriginOf(ctx).Caller(), entry: entry, size: int64(len(entry)), abandon: abandon, done: make(chan struct{})}
	s.deadline, _ = ctx.Deadline()
	arrival := rpc.ReceivedAt(ctx)
	if !b.inFlight.TryAcquire(s.caller, s.size) {
		if err := b.reserve(s); err != nil {
			return nil, err
		}
	}
	if stamp != nil {
		s.entry = stamp(entry)
	}
	if err := b.join(ctx, s, arrival); err != nil {
		b.inFlight.Release(s.caller, s.size)
		return nil, err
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

// join adds a write to the next batch. It drops a canceled write that a later one of the same caller has overtaken: otherwise
// a PUT that timed out could undo the DELETE that followed it.
func (b *batcher) join(ctx context.Context, s *submission, arrival time.Time) error {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.order.overtaken(s.caller, arrival) && ctx.Err() != nil {
		return ctx.Err()
	}
	if b.pending = append(b.pending, s); len(b.pending) == 1 {
		b.flushes.Go(b.flush)
	}
	return nil
}

// reserve waits until a write fits in maxWriteBytes. Waiting callers get equal shares, and small writes overtake large ones.
func (b *batcher) reserve(s *submission) error {
	ctx := s.abandon
	if !s.deadline.IsZero() {
		var cancel context.CancelFunc
		ctx, cancel = context.WithDeadline(ctx, s.deadline)
		defer cancel()
	}
	switch err := b.inFlight.Acquire(ctx, s.caller, s.size); {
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
		b.inFlight.Release(s.caller, s.size)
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

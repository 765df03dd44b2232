package raftstore

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"lictor/internal/foundation/fairqueue"
	"lictor/internal/rpc"
	"lictor/internal/state"
)

// A fakeFuture completes when done is closed.
type fakeFuture struct {
	done     chan struct{}
	err      error
	response any
}

func (f *fakeFuture) Error() error  { <-f.done; return f.err }
func (f *fakeFuture) Response() any { return f.response }
func (f *fakeFuture) Index() uint64 { return 0 }

func TestBatcherReturnsEachResult(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		bad := errors.New("bad")
		put := func(entry []byte, wait time.Duration) raft.ApplyFuture {
			f := &fakeFuture{done: make(chan struct{}), response: string(entry)}
			if entry[0] == '7' {
				f.err = bad
			}
			time.AfterFunc(time.Second, func() { close(f.done) })
			return f
		}
		g := newBatcher(put, func() bool { return false }, new(sync.WaitGroup))
		var callers sync.WaitGroup
		for i := range 100 {
			callers.Go(func() {
				entry := fmt.Sprint(i)
				result, err := g.apply(t.Context(), t.Context(), []byte(entry), nil)
				switch entry[0] {
				case '7':
					if !errors.Is(err, bad) || result != nil {
						t.Errorf("%s: %v, %v", entry, result, err)
					}
				default:
					if err != nil || result != entry {
						t.Errorf("%s: %v, %v", entry, result, err)
					}
				}
			})
		}
		callers.Wait()
	})
}

// Writes that arrive before a batch is flushed join it.
func TestBatcherGroupsPendingWrites(t *testing.T) {
	var entries []string
	f := &fakeFuture{done: make(chan struct{})}
	close(f.done)
	g := newBatcher(func(entry []byte, _ time.Duration) raft.ApplyFuture {
		entries = append(entries, string(entry))
		return f
	}, func() bool { return false }, new(sync.WaitGroup))
	for _, entry := range []string{"a", "b", "c"} {
		g.pending = append(g.pending, &submission{entry: []byte(entry), size: 1, abandon: t.Context(), done: make(chan struct{})})
		g.inFlight.TryAcquire(fairqueue.Caller{}, 1)
	}
	g.flush()
	if fmt.Sprint(entries) != "[a b c]" || g.pending != nil {
		t.Errorf("enqueued %v, with %d still pending", entries, len(g.pending))
	}
}

// A write that cannot enter Raft's queue by its deadline is not submitted.
func TestBatcherHonorsDeadline(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		busy, puts := false, 0
		g := newBatcher(func(_ []byte, wait time.Duration) raft.ApplyFuture {
			puts++
			if busy != (wait == time.Second) {
				t.Errorf("enqueue timeout is %v", wait)
			}
			f := &fakeFuture{done: make(chan struct{})}
			close(f.done)
			return f
		}, func() bool { return busy }, new(sync.WaitGroup))
		now := time.Now()
		if _, err := g.apply(contextUntil(t, now.Add(time.Second)), t.Context(), nil, nil); err != nil {
			t.Error(err)
		}
		busy = true
		if _, err := g.apply(contextUntil(t, now.Add(time.Second)), t.Context(), nil, nil); err != nil {
			t.Error(err)
		}
		time.Sleep(time.Second)
		if _, err := g.apply(contextUntil(t, now.Add(time.Second)), t.Context(), nil, nil); !errors.Is(err, raft.ErrEnqueueTimeout) {
			t.Errorf("write after the deadline: %v", err)
		}
		if puts != 2 {
			t.Errorf("enqueued %d writes, want 2", puts)
		}
	})
}

func TestWritesInFlightAreLimitedByBytes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var enqueued atomic.Int64
		future := &fakeFuture{done: make(chan struct{})}
		b := newBatcher(func(entry []byte, _ time.Duration) raft.ApplyFuture {
			enqueued.Add(int64(len(entry)))
			return future
		}, func() bool { return false }, new(sync.WaitGroup))
		var callers sync.WaitGroup
		write := func(entry []byte) {
			if _, err := b.apply(t.Context(), t.Context(), entry, nil); err != nil {
				t.Error(err)
			}
		}
		entry := make([]byte, 1<<20)
		for range 20 {
			callers.Go(func() { write(entry) })
		}
		synctest.Wait()
		if enqueued.Load() != maxWriteBytes {
			t.Errorf("Raft has %d bytes, want %d", enqueued.Load(), maxWriteBytes)
		}
		if _, err := b.apply(contextUntil(t, time.Now().Add(time.Second)), t.Context(), entry, nil); !errors.Is(translateError(err), context.DeadlineExceeded) {
			t.Errorf("a write that waits past its deadline returns %v", err)
		}
		close(future.done)
		callers.Wait()
		write(make([]byte, maxWriteBytes+1))
	})
}

func TestAbandonedWritesHaveUnknownOutcomeOnlyIfSubmitted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var flushes sync.WaitGroup
		future := &fakeFuture{done: make(chan struct{})}
		b := newBatcher(func([]byte, time.Duration) raft.ApplyFuture { return future }, func() bool { return false }, &flushes)
		ctx, abandon := context.WithCancel(t.Context())
		for _, want := range []error{state.ErrOutcomeUnknown, state.ErrNoLeader} { // the second write waits for the first one's bytes
			go func() {
				if _, err := b.apply(t.Context(), ctx, make([]byte, maxWriteBytes), nil); !errors.Is(translateError(err), want) {
					t.Errorf("got %v, want %v", err, want)
				}
			}()
			synctest.Wait()
		}
		abandon()
		synctest.Wait()
		if b.inFlight.TryAcquire(fairqueue.Caller{}, 1) {
			t.Error("the bytes of an abandoned write were released while Raft holds it")
		}
		close(future.done)
		flushes.Wait()
		if !b.inFlight.TryAcquire(fairqueue.Caller{}, maxWriteBytes) {
			t.Error("the bytes of a completed write were not released")
		}
	})
}

func contextUntil(t *testing.T, deadline time.Time) context.Context {
	ctx, cancel := context.WithDeadline(t.Context(), deadline)
	t.Cleanup(cancel)
	return ctx
}

func TestWaitingWritesTakeTurns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		entered := make(chan byte, 32)
		b := newBatcher(func(entry []byte, _ time.Duration) raft.ApplyFuture {
			if entered <- entry[0]; int(entry[1]) != time.Now().Second() {
				t.Errorf("write %c was stamped before its turn", entry[0])
			}
			f := &fakeFuture{done: make(chan struct{})}
			time.AfterFunc(time.Second, func() { close(f.done) })
			return f
		}, func() bool { return false }, new(sync.WaitGroup))
		var callers sync.WaitGroup
		write := func(token string, name byte, size int, want error) context.CancelFunc {
			ctx, cancel := context.WithCancel(rpc.WithOrigin(t.Context(), rpc.Origin{Token: token}))
			stamp := func([]byte) []byte { return []byte{name, byte(time.Now().Second())} }
			callers.Go(func() {
				if _, err := b.apply(ctx, t.Context(), make([]byte, size), stamp); !errors.Is(err, want) {
					t.Errorf("write %c: got %v, want %v", name, err, want)
				}
			})
			time.Sleep(time.Millisecond)
			return cancel
		}
		for _, name := range []byte("123") {
			write("busy", name, maxWriteBytes, nil)
		}
		write("busy", 'x', maxWriteBytes, context.Canceled)() // canceled, and then overtaken by its own caller
		if got := (&Node{batcher: b}).WriteBacklogs(); len(got) != 1 || got[0].Token != "busy" || got[0].Requests != 3 {
			t.Errorf("backlogs: %+v", got)
		}
		write("other", 'o', maxWriteBytes, nil)() // canceled by a half-closed connection
		write("busy", 's', 1, nil)
		callers.Wait()
		var order []byte
		for len(entered) > 0 {
			order = append(order, <-entered)
		}
		if want := "1so23"; string(order) != want {
			t.Errorf("writes entered Raft in the order %s, want %s", order, want)
		}
		if !b.inFlight.TryAcquire(fairqueue.Caller{}, maxWriteBytes) {
			t.Error("completed writes still hold resources")
		}
	})
}

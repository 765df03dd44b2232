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
		g := newBatcher(put, func() bool { return false })
		done := make(chan struct{})
		go func() { g.deliverResults(); close(done) }()
		var callers sync.WaitGroup
		for i := range 100 {
			callers.Go(func() {
				entry := fmt.Sprint(i)
				result, err := g.apply([]byte(entry), time.Time{})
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
		g.stop()
		<-done
	})
}

// Writes that arrive while the first caller yields join its batch.
func TestBatcherGroupsPendingWrites(t *testing.T) {
	var entries []string
	f := &fakeFuture{done: make(chan struct{})}
	close(f.done)
	g := newBatcher(func(entry []byte, _ time.Duration) raft.ApplyFuture {
		entries = append(entries, string(entry))
		return f
	}, func() bool { return false })
	for _, entry := range []string{"a", "b", "c"} {
		g.pending = append(g.pending, &submission{entry: []byte(entry), done: make(chan struct{}, 1)})
	}
	g.submit()
	if rest := <-g.submitted; len(rest) != 2 || fmt.Sprint(entries) != "[a b c]" || g.pending != nil {
		t.Errorf("enqueued %v, with %d awaiting delivery", entries, len(rest))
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
		}, func() bool { return busy })
		now := time.Now()
		if _, err := g.apply(nil, now.Add(time.Second)); err != nil {
			t.Error(err)
		}
		busy = true
		if _, err := g.apply(nil, now.Add(time.Second)); err != nil {
			t.Error(err)
		}
		time.Sleep(time.Second)
		if _, err := g.apply(nil, now.Add(time.Second)); !errors.Is(err, raft.ErrEnqueueTimeout) {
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
		}, func() bool { return false })
		go b.deliverResults()
		defer b.stop()
		var callers sync.WaitGroup
		write := func(entry []byte) {
			if _, err := b.apply(entry, time.Time{}); err != nil {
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
		if _, err := b.apply(entry, time.Now().Add(time.Second)); !errors.Is(translateError(err), context.DeadlineExceeded) {
			t.Errorf("a write that waits past its deadline returns %v", err)
		}
		close(future.done)
		callers.Wait()
		write(make([]byte, maxWriteBytes+1))
	})
}

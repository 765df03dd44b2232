package rpc

import (
	"bytes"
	"context"
	"errors"
	"slices"
	"testing"
	"testing/synctest"
)

// A gatedWriter records each write and blocks it until the test supplies its result.
type gatedWriter struct {
	written chan []byte
	result  chan error
}

func (g *gatedWriter) Write(b []byte) (int, error) {
	g.written <- bytes.Clone(b)
	if err := <-g.result; err != nil {
		return 0, err
	}
	return len(b), nil
}

// A queueTest is a sendQueue with its writer goroutine, in fake time.
type queueTest struct {
	*testing.T
	*sendQueue
	gate   *gatedWriter
	exited chan error // the result of run
	lastID uint64
}

func newQueueTest(t *testing.T) *queueTest {
	g := &gatedWriter{written: make(chan []byte, 10), result: make(chan error)}
	q := &queueTest{T: t, sendQueue: newSendQueue(g, newBuffers()), gate: g, exited: make(chan error, 1)}
	go func() { q.exited <- q.run() }()
	synctest.Wait() // The writer parks.
	return q
}

// A queuedRequest is the result of sendRequest, which is valid once done is closed.
type queuedRequest struct {
	done    chan struct{}
	receipt receipt
	err     error
}

// blocked reports whether the sender is still in sendRequest.
func (r *queuedRequest) blocked() bool {
	synctest.Wait()
	select {
	case <-r.done:
		return false
	default:
		return true
	}
}

// start sends a request with the next call ID, counting from 1, and waits until the sender returns or blocks.
func (q *queueTest) start(ctx context.Context, allowInline bool, size int) *queuedRequest {
	q.lastID++
	f := frame{kind: kindCall, call: q.lastID, payload: make([]byte, size)}
	r := &queuedRequest{done: make(chan struct{})}
	go func() {
		defer close(r.done)
		r.receipt, r.err = q.sendRequest(ctx, f, &requestHeader{method: "M"}, allowInline)
	}()
	synctest.Wait()
	return r
}

// send is like start for a request that must be accepted.
func (q *queueTest) send(allowInline bool, size int) *queuedRequest {
	r := q.start(context.Background(), allowInline, size)
	q.Cleanup(func() {
		if r.blocked() || r.err != nil {
			q.Errorf("request was not accepted: %v", r.err)
		}
	})
	return r
}

// expectWrite checks the call IDs of the frames in the next write. Without IDs, it checks that no write has started.
func (q *queueTest) expectWrite(want ...uint64) {
	q.Helper()
	synctest.Wait()
	var got []uint64
	select {
	case b := <-q.gate.written:
		frames := newFrameReader(bytes.NewReader(b))
		for f, err := frames.next(); err == nil; f, err = frames.next() {
			got = append(got, f.call)
		}
	default:
	}
	if !slices.Equal(got, want) {
		q.Errorf("wrote frames of calls %v, want %v", got, want)
	}
}

// endWrite completes the write in progress.
func (q *queueTest) endWrite(err error) {
	q.gate.result <- err
	synctest.Wait()
}

func (q *queueTest) expectExit(want error) {
	q.Helper()
	if err := <-q.exited; !errors.Is(err, want) {
		q.Errorf("run returned %v, want %v", err, want)
	}
}

func TestOneWriteAtATime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q := newQueueTest(t)
		if !q.send(true, 10).blocked() {
			t.Fatal("sequential request was not written inline")
		}
		q.expectWrite(1)
		for range 3 {
			if q.send(true, 10).blocked() {
				t.Fatal("two inline writes overlap")
			}
		}
		q.expectWrite()
		q.endWrite(nil)
		q.expectWrite(2, 3, 4)
		q.endWrite(nil)
		if q.send(false, 10).blocked() {
			t.Error("concurrent request was written inline")
		}
		q.expectWrite(5)
		q.endWrite(nil)
		q.flush()
		q.expectExit(nil)
	})
}

func TestInlineWritesFitKernelBuffer(t *testing.T) {
	for _, size := range []int{maxInlineBytes, maxPayload} { // one small and one large request
		synctest.Test(t, func(t *testing.T) {
			q := newQueueTest(t)
			if q.send(true, size).blocked() {
				t.Errorf("%d bytes were written inline", size)
			}
			q.endWrite(nil)
			if q.send(true, 10).blocked() {
				t.Errorf("inline write after %d bytes without a read", size)
			}
			q.endWrite(nil)
			q.noteRead()
			if !q.send(true, 10).blocked() {
				t.Error("no inline write after a read")
			}
			q.endWrite(nil)
			q.close()
			q.expectExit(nil)
		})
	}
}

func TestFailedWriteStopsWriter(t *testing.T) {
	for _, inline := range []bool{true, false} {
		synctest.Test(t, func(t *testing.T) {
			failure := errors.New("broken pipe")
			q := newQueueTest(t)
			first, second := q.send(inline, 10), q.send(inline, 10)
			q.expectWrite(1)
			q.endWrite(failure)
			q.expectExit(failure)
			third := q.send(inline, 10)
			q.expectWrite()
			if !q.wasSent(first.receipt) || q.wasSent(second.receipt) || q.wasSent(third.receipt) {
				t.Error("only the request in the failed write must count as sent")
			}
		})
	}
}

func TestWriterOutlivesInlineWrite(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q := newQueueTest(t)
		q.send(true, 10)
		q.close()
		if synctest.Wait(); len(q.exited) > 0 {
			t.Error("run returned during an inline write")
		}
		q.endWrite(nil)
		q.expectExit(nil)
	})
}

func TestFrameOrderAndFlush(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q := newQueueTest(t)
		q.send(false, 10)
		q.expectWrite(1)
		q.send(false, 2*maxPayload)
		q.send(false, 2*maxPayload)
		q.send(false, 10)
		q.endWrite(nil)
		q.expectWrite(2, 3, 4, 2) // both headers, the small request, one fragment
		q.send(false, 10)
		q.flush()
		for _, want := range [][]uint64{{5, 3}, {2}, {3}} {
			q.endWrite(nil)
			q.expectWrite(want...)
		}
		q.endWrite(nil)
		q.expectExit(nil)
	})
}

func TestWasSentIsFinalAfterClose(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q := newQueueTest(t)
		complete := q.send(false, maxPayload)
		partial, small := q.send(false, 2*maxPayload), q.send(false, 10)
		q.expectWrite(1, 1)
		q.endWrite(nil)
		q.expectWrite(2, 3, 2)
		queued := q.send(false, 10)
		q.close()
		late := q.start(t.Context(), false, 10)
		q.endWrite(nil)
		q.expectExit(nil)
		q.expectWrite()
		for r, want := range map[*queuedRequest]bool{complete: true, small: true, partial: false, queued: false, late: false} {
			if q.wasSent(r.receipt) != want {
				t.Errorf("wasSent with offset %d, large %v: want %v", r.receipt.end, r.receipt.large != nil, want)
			}
		}
	})
}

func TestNoRequestFollowsGoAway(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q := newQueueTest(t)
		q.send(false, 10)
		q.expectWrite(1)
		q.send(false, maxPayload)
		if err := q.goAway(); err != nil {
			t.Error(err)
		}
		if r := q.start(t.Context(), false, 10); !errors.Is(r.err, errConnUnusable) || q.wasSent(r.receipt) {
			t.Errorf("request after go-away: %v", r.err)
		}
		q.endWrite(nil)
		q.expectWrite(2, 0, 2)
		q.close()
		q.endWrite(nil)
	})
}

func TestQueueLimits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q := newQueueTest(t)
		q.send(false, 10)
		fill := func(limit int) (err error) {
			for n := 0; n <= limit && err == nil; n += maxFrameSize {
				err = q.sendControl(kindError, 1, make([]byte, maxPayload))
			}
			return err
		}
		if err := fill(queueSoftLimit); err != nil {
			t.Error(err)
		}
		ctx, cancel := context.WithCancel(t.Context())
		canceled, waiting := q.start(ctx, false, 10), q.send(false, 10)
		if cancel(); canceled.blocked() || canceled.err == nil || !waiting.blocked() {
			t.Error("a full queue must block a request until its context ends")
		}
		if q.endWrite(nil); waiting.blocked() {
			t.Error("request is still blocked although there is space")
		}
		if err := fill(2 * queueHardLimit); !errors.Is(err, errStalled) {
			t.Errorf("control frame beyond the hard limit: %v", err)
		}
		closed := q.start(t.Context(), false, 10)
		if q.close(); closed.blocked() || !errors.Is(closed.err, errClosed) {
			t.Error("close did not fail the blocked request")
		}
		q.endWrite(nil)
	})
}

func TestLargeMessageIsReleased(t *testing.T) {
	for _, byClose := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			q := newQueueTest(t)
			defer q.close()
			ctx, cancel := context.WithCancel(t.Context())
			defer cancel()
			returned := make(chan error, 1)
			go func() {
				returned <- q.sendMessage(ctx, frame{kind: kindItem, call: 1, payload: make([]byte, 2*maxPayload)}, false)
			}()
			if q.expectWrite(1); len(returned) > 0 {
				t.Error("sendMessage returned while the queue still uses the payload")
			}
			if byClose {
				q.close()
			} else {
				cancel()
			}
			<-returned
			q.endWrite(nil)
			q.expectWrite()
		})
	}
}

func TestConcurrencyTracker(t *testing.T) {
	var tracker concurrencyTracker
	for i, c := range []struct {
		inFlight   int
		sequential bool
	}{{1, true}, {1, true}, {2, false}, {1, false}, {64, false}} {
		if got := tracker.observe(c.inFlight); got != c.sequential {
			t.Errorf("call %d with %d in flight: sequential = %v", i, c.inFlight, got)
		}
	}
	for i := range sequentialAfter {
		if got, want := tracker.observe(1), i == sequentialAfter-1; got != want {
			t.Errorf("call %d after a burst: sequential = %v", i, got)
		}
	}
}

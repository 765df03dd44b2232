//go:build e2e

package crash

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"sync"
	"testing"
	"time"

	"lictor/internal/test/kit/proccluster"
)

// A workload writes through randomly chosen servers and records which writes were acknowledged. Each writer increments a counter in
// one key until a write fails. The outcome of that write is unknown, and it may still be applied later, so the writer moves to a
// new key. At most one write per key is therefore indeterminate.
type workload struct {
	servers cluster

	mu       sync.Mutex // guards the fields below
	counters []*counter
	sent     int
	onAck    func(ack)
	after    time.Time // onAck is called once, for the first acknowledged write that starts after this time
}

// An ack holds the start and end times of an acknowledged write.
type ack struct{ start, end time.Time }

// A counter is a key with the last value acknowledged and the last value sent.
type counter struct {
	key         string
	acked, sent int
}

const writers = 6

// counterPrefix starts every counter's key. It is long enough not to occur in encrypted files by chance.
const counterPrefix = "page-counter/"

// run runs all writers until ctx is canceled.
func (w *workload) run(ctx context.Context) {
	var wg sync.WaitGroup
	for writer := range writers {
		wg.Go(func() {
			for ctx.Err() == nil {
				w.incrementUntilFailure(ctx, w.newCounter(writer))
			}
		})
	}
	wg.Wait()
}

// newCounter registers a counter with an unused key.
func (w *workload) newCounter(writer int) *counter {
	w.mu.Lock()
	defer w.mu.Unlock()
	c := &counter{key: fmt.Sprintf("%s%d/%d", counterPrefix, writer, len(w.counters))}
	w.counters = append(w.counters, c)
	return c
}

// incrementUntilFailure increments c until a write fails, then pauses briefly because the server may be down.
func (w *workload) incrementUntilFailure(ctx context.Context, c *counter) {
	for ctx.Err() == nil {
		s := w.servers[rand.IntN(len(w.servers))]
		n := c.sent + 1
		w.mu.Lock()
		c.sent = n
		w.sent++
		w.mu.Unlock()
		a := ack{start: time.Now()}
		r, err := s.Do(context.Background(), "PUT", "/v1/kv/"+c.key, fmt.Sprintf("%d %s", n, strings.Repeat("x", rand.IntN(1500))))
		a.end = time.Now()
		if err != nil || strings.TrimSpace(r.Body) != "true" {
			time.Sleep(2 * time.Millisecond)
			return
		}
		w.recordAck(c, n, a)
	}
}

func (w *workload) recordAck(c *counter, n int, a ack) {
	w.mu.Lock()
	defer w.mu.Unlock()
	c.acked = n
	if w.onAck != nil && a.start.After(w.after) {
		w.onAck(a)
		w.onAck = nil
	}
}

// nextAck returns a channel that receives the first acknowledged write that starts after this call.
func (w *workload) nextAck() <-chan ack {
	acks := make(chan ack, 1)
	w.mu.Lock()
	defer w.mu.Unlock()
	w.after, w.onAck = time.Now(), func(a ack) { acks <- a }
	return acks
}

// catchUpTimeout is how long a server may take to catch up. After repeated failures, Raft's replication backoff grows to 41
// seconds.
const catchUpTimeout = time.Minute

// verify checks that the local state of each server contains every write acknowledged so far. It waits up to catchUpTimeout for
// each server.
func (w *workload) verify(t *testing.T, servers cluster) {
	t.Helper()
	minValues := map[*counter]int{}
	w.mu.Lock()
	for _, c := range w.counters {
		minValues[c] = c.acked
	}
	w.mu.Unlock()
	for _, s := range servers {
		err := proccluster.Poll(catchUpTimeout, func() error { return w.compare(s.readCounters(), minValues) })
		if err != nil {
			t.Errorf("%s: %v", s.Name, err)
		}
	}
}

// compare reports each counter whose value is below the acknowledged one or above the last one sent.
func (w *workload) compare(found map[string]int, minValues map[*counter]int) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	var mismatches []error
	for c, acked := range minValues {
		if n := found[c.key]; n < acked || n > c.sent {
			mismatches = append(mismatches, fmt.Errorf("%s is at %d, but %d was acknowledged and %d was sent last", c.key, n, acked, c.sent))
		}
	}
	return errors.Join(mismatches...)
}

// readCounters returns all counters from a stale read of the server, or nil if the read fails.
func (s *server) readCounters() map[string]int {
	var entries []struct {
		Key   string
		Value []byte
	}
	if s.Call("GET", "/v1/kv/"+counterPrefix+"?recurse&stale", nil, &entries) != nil {
		return nil
	}
	found := map[string]int{}
	for _, e := range entries {
		var n int
		if _, err := fmt.Sscan(string(e.Value), &n); err == nil {
			found[e.Key] = n
		}
	}
	return found
}

package coordinate

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"lictor/internal/acl"
	"lictor/internal/state"
)

// A countingLog records the size of each batch, and fails writes while err is set.
type countingLog struct {
	*state.Local
	mu     sync.Mutex // guards writes and err
	writes []int
	err    error
}

func (c *countingLog) Apply(ctx context.Context, cmd state.Command) (any, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.err != nil {
		return nil, c.err
	}
	c.writes = append(c.writes, len(cmd.(*BatchUpdate).Entries))
	return c.Local.Apply(ctx, cmd)
}

// written returns the number of coordinates in each write.
func (c *countingLog) written() []int {
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.Clone(c.writes)
}

func (c *countingLog) fail(err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.err = err
}

// withBatcher runs a test with a Batcher that writes at most 3 batches of 4 coordinates every 5 seconds.
func withBatcher(t *testing.T, test func(s *Service, log *countingLog, errs chan error)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		_, local := newStore(t)
		log, errs := &countingLog{Local: local}, make(chan error, 100)
		hasNode := func(_ *state.Tx, node string) bool { return node != "unknown" }
		b := NewBatcher(log, Batching{Size: 4, MaxBatches: 3}, hasNode, func(err error) { errs <- err })
		ctx, cancel := context.WithCancel(context.Background())
		var running sync.WaitGroup
		running.Go(func() { b.Run(ctx) })
		test(&Service{Log: log, Batcher: b}, log, errs)
		cancel()
		running.Wait()
	})
}

func sendUpdate(t *testing.T, s *Service, node string, height float64) {
	t.Helper()
	if _, err := s.Update(context.Background(), acl.AllowAll(), &Update{Node: node, Coord: newCoordinate(height, 0)}); err != nil {
		t.Fatal(err)
	}
}

func heights(log *countingLog) map[string]float64 {
	found := map[string]float64{}
	for e := range entries.All(log.DB().Read()) {
		found[e.Node] = e.Coord.Height
	}
	return found
}

func TestUpdatesAreWrittenTogether(t *testing.T) {
	withBatcher(t, func(s *Service, log *countingLog, errs chan error) {
		for i := range 6 {
			sendUpdate(t, s, fmt.Sprint("n", i), 1)
		}
		sendUpdate(t, s, "n2", 2)
		sendUpdate(t, s, "unknown", 1)
		time.Sleep(4900 * time.Millisecond)
		if len(log.written()) != 0 {
			t.Errorf("written before the period was over: %v", log.written())
		}
		time.Sleep(200 * time.Millisecond)
		if got := heights(log); len(got) != 6 || got["n2"] != 2 || fmt.Sprint(log.written()) != "[4 2]" {
			t.Errorf("%v in writes of %v", got, log.written())
		}
		sendUpdate(t, s, "n1", 1) // unchanged
		time.Sleep(time.Minute)
		if len(log.written()) != 2 || len(errs) != 0 {
			t.Errorf("%v, %d errors", log.written(), len(errs))
		}
	})
}

func TestTooManyUpdatesAreDropped(t *testing.T) {
	withBatcher(t, func(s *Service, log *countingLog, errs chan error) {
		for i := range 20 {
			sendUpdate(t, s, fmt.Sprint("n", i), 1)
		}
		sendUpdate(t, s, "n0", 2) // replaces a queued update
		time.Sleep(6 * time.Second)
		if got := heights(log); len(got) != 12 || got["n0"] != 2 || fmt.Sprint(log.written()) != "[4 4 4]" {
			t.Errorf("%v in writes of %v", got, log.written())
		}
		if err := <-errs; err.Error() != "dropped 8 coordinate updates: the limit per 5s is 12" {
			t.Error(err)
		}
		for i := range 20 {
			sendUpdate(t, s, fmt.Sprint("n", 19-i), 1)
		}
		time.Sleep(6 * time.Second)
		if got := heights(log); len(got) != 20 {
			t.Errorf("%d coordinates", len(got))
		}
	})
}

func TestFailingWritesAreReported(t *testing.T) {
	withBatcher(t, func(s *Service, log *countingLog, errs chan error) {
		log.fail(state.ErrNoLeader)
		for i := range 9 {
			sendUpdate(t, s, fmt.Sprint("n", i), 1)
		}
		if err := <-errs; !errors.Is(err, state.ErrNoLeader) || err.Error() != "write the coordinates of 9 nodes: No cluster leader" {
			t.Error(err)
		}
		log.fail(nil)
		sendUpdate(t, s, "n1", 1)
		time.Sleep(6 * time.Second)
		if got := heights(log); len(got) != 1 || len(errs) != 0 {
			t.Errorf("%v, %d errors", got, len(errs))
		}
	})
}

func TestInterval(t *testing.T) {
	p := UpdateRate{Rate: 64, Min: 15 * time.Second}
	for _, c := range []struct {
		p       UpdateRate
		members int
		want    time.Duration
	}{
		{p, 0, 15 * time.Second}, {p, 960, 15 * time.Second}, {p, 1920, 30 * time.Second}, {p, 64_000, 1000 * time.Second},
		{UpdateRate{Rate: 0, Min: time.Second}, 1000, time.Second}, {UpdateRate{Rate: -1, Min: time.Second}, 1000, time.Second},
		{UpdateRate{Rate: 1e-300}, 1, math.MaxInt64}, {UpdateRate{Rate: math.NaN(), Min: time.Second}, 1, time.Second},
	} {
		if got := c.p.Interval(c.members); got != c.want {
			t.Errorf("%+v, %d: %v, want %v", c.p, c.members, got, c.want)
		}
	}
}

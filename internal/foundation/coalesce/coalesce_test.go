package coalesce

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// A server numbers its requests from 1, and responds to each with its number.
type server struct {
	latency  func(request int64) time.Duration
	requests atomic.Int64
	canceled atomic.Int64
}

func serverWithLatency(d time.Duration) *server {
	return &server{latency: func(int64) time.Duration { return d }}
}

func (s *server) serve(ctx context.Context) (int64, error) {
	n := s.requests.Add(1)
	select {
	case <-time.After(s.latency(n)):
		return n, nil
	case <-ctx.Done():
		s.canceled.Add(1)
		return 0, ctx.Err()
	}
}

// startCall calls Do in a goroutine, and returns once that blocks.
func startCall(ctx context.Context, g *Group[int64], s *server) <-chan error {
	done := make(chan error, 1)
	go func() {
		_, err := g.Do(ctx, s.serve)
		done <- err
	}()
	synctest.Wait()
	return done
}

func TestCallersShareOnlyLaterRequests(t *testing.T) {
	for _, overlap := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			g, s := &Group[int64]{Overlap: overlap}, serverWithLatency(500*time.Microsecond)
			var callers sync.WaitGroup
			for range 1000 {
				callers.Go(func() {
					before := s.requests.Load()
					if n, err := g.Do(t.Context(), s.serve); err != nil || n <= before {
						t.Errorf("caller that arrived after request %d got response %d, %v", before, n, err)
					}
				})
				time.Sleep(10 * time.Microsecond)
			}
			callers.Wait()
			if n := s.requests.Load(); n > 22 {
				t.Errorf("overlap %t: %d requests in 20 round trips", overlap, n)
			}
		})
	}
}

func TestHungRequest(t *testing.T) {
	for overlap, want := range map[bool]time.Duration{false: time.Hour, true: time.Millisecond} {
		synctest.Test(t, func(t *testing.T) {
			g := &Group[int64]{Overlap: overlap}
			s := &server{latency: func(n int64) time.Duration { return map[int64]time.Duration{1: time.Hour}[n] }}
			start, hung := time.Now(), startCall(t.Context(), g, s)
			if n, err := g.Do(t.Context(), s.serve); n != 2 || err != nil || time.Since(start) != want {
				t.Errorf("overlap %t: got %d, %v after %s, want 2 after %s", overlap, n, err, time.Since(start), want)
			}
			<-hung
		})
	}
}

func TestSlowLinkGetsConcurrency(t *testing.T) {
	for latency, want := range map[time.Duration]int64{0: 1, 20 * time.Millisecond: 20, time.Second: maxUnqueued} {
		synctest.Test(t, func(t *testing.T) {
			g, s := &Group[int64]{Overlap: true}, serverWithLatency(time.Second)
			g.Do(t.Context(), serverWithLatency(latency).serve)
			for range 100 {
				startCall(t.Context(), g, s)
			}
			if n := s.requests.Load(); n != want {
				t.Errorf("latency %s: %d requests started at once, want %d", latency, n, want)
			}
			time.Sleep(time.Minute)
		})
	}
}

func TestLastCallerCancelsBatch(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g, s := &Group[int64]{}, serverWithLatency(time.Second)
		running := startCall(t.Context(), g, s)
		first, cancelFirst := context.WithCancel(t.Context())
		second, cancelSecond := context.WithCancel(t.Context())
		startCall(first, g, s)
		startCall(second, g, s)
		<-running
		for want, cancel := range []context.CancelFunc{cancelFirst, cancelSecond} {
			synctest.Wait()
			cancel()
			synctest.Wait()
			if n := s.canceled.Load(); n != int64(want) {
				t.Errorf("%d requests canceled after %d of 2 callers left", n, want+1)
			}
		}
	})
}

func TestAbandonedBatchDoesNotStart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g, s := &Group[int64]{}, serverWithLatency(time.Second)
		startCall(t.Context(), g, s)
		ctx, cancel := context.WithTimeout(t.Context(), time.Millisecond)
		defer cancel()
		if _, err := g.Do(ctx, s.serve); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("got %v, want the context's error", err)
		}
		time.Sleep(time.Minute)
		if n, err := g.Do(t.Context(), s.serve); n != 2 || err != nil {
			t.Errorf("next caller got response %d, %v, want 2", n, err)
		}
	})
}

func TestSpawnErrorFailsBatch(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		stopped := errors.New("stopped")
		g, s := &Group[int64]{Spawn: func(func()) error { return stopped }}, serverWithLatency(time.Second)
		startCall(t.Context(), g, s)
		if _, err := g.Do(t.Context(), s.serve); !errors.Is(err, stopped) {
			t.Errorf("got %v, want the error of Spawn", err)
		}
	})
}

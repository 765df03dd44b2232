package fairqueue

import (
	"context"
	"math/rand/v2"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

var busy, other = Caller{Token: "busy"}, Caller{Token: "other"}

// hold takes n units for a second, and returns how long it waited for them.
func hold(ctx context.Context, s *Semaphore, c Caller, n int64) time.Duration {
	start := time.Now()
	err := s.Acquire(ctx, c, n)
	waited := time.Since(start)
	if err == nil {
		time.Sleep(time.Second)
		s.Release(c, n)
	}
	return waited
}

func TestSemaphoreOrder(t *testing.T) {
	for name, c := range map[string]struct {
		caller  Caller
		size    int64
		seconds time.Duration
	}{
		"same caller and size": {busy, 100, 50},
		"small":                {busy, 1, 1},
		"other caller":         {other, 100, 2},
		"above the capacity":   {other, 300, 3},
	} {
		synctest.Test(t, func(t *testing.T) {
			s := NewSemaphore(100, 0)
			var running sync.WaitGroup
			for range 50 {
				running.Go(func() { hold(t.Context(), s, busy, 100) })
			}
			synctest.Wait()
			if waited := hold(t.Context(), s, c.caller, c.size); waited != c.seconds*time.Second {
				t.Errorf("%s waited %v", name, waited)
			}
			running.Wait()
		})
	}
}

func TestSemaphoreKeepsItsLimits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, random := NewSemaphore(100, 40), rand.New(rand.NewPCG(1, 2))
		var used atomic.Int64
		var running sync.WaitGroup
		for range 2000 {
			c, n, timeout := Caller{Source: strconv.Itoa(random.IntN(5))}, 1+random.Int64N(60), random.IntN(200)
			running.Go(func() {
				ctx, cancel := context.WithTimeout(t.Context(), time.Duration(timeout)*time.Second)
				defer cancel()
				if s.Acquire(ctx, c, n) != nil {
					return
				}
				if now := used.Add(n); now > 100 {
					t.Errorf("%d units are in use", now)
				}
				time.Sleep(time.Second)
				used.Add(-n)
				s.Release(c, n)
			})
		}
		running.Wait()
		if s.used != 0 || len(s.usedBy) != 0 || len(s.waiting) != 0 || !s.eligible.empty() {
			t.Errorf("%d units and %d callers remain", s.used, len(s.waiting))
		}
	})
}

package fairqueue

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"
)

// compute stands for work that costs one turn for each millisecond.
func compute(w *Work, length time.Duration) error {
	for range length / turnLength {
		w.Count(FreeCost + 1)
		time.Sleep(turnLength)
	}
	return nil
}

// busyQueue returns a queue with one seat, in which the caller busy has 100 pieces of work of a second each.
func busyQueue(t *testing.T) *Queue {
	q := New(1)
	for range 100 {
		go q.Do(t.Context(), busy, func(w *Work) error { return compute(w, time.Second) })
	}
	t.Cleanup(func() { time.Sleep(time.Second) })
	synctest.Wait()
	return q
}

func TestOthersDoNotWaitForBacklog(t *testing.T) {
	for name, c := range map[string]struct {
		caller        Caller
		length, limit time.Duration
	}{
		"small request": {busy, 0, 0},
		"other caller":  {other, 10 * turnLength, 21 * turnLength},
		"other lane":    {Caller{Token: busy.Token, Lane: Watches}, 10 * turnLength, 21 * turnLength},
		"exempt":        {Caller{Token: busy.Token, Lane: Exempt}, 10 * turnLength, 10 * turnLength},
	} {
		synctest.Test(t, func(t *testing.T) {
			q, start := busyQueue(t), time.Now()
			err := q.Do(t.Context(), c.caller, func(w *Work) error {
				w.Count(FreeCost)
				return compute(w, c.length)
			})
			if took := time.Since(start); err != nil || took > c.limit {
				t.Errorf("%s took %v: %v", name, took, err)
			}
			if b := q.Backlogs(); len(b) != 1 || b[0].Caller != busy || b[0].Requests != 99 {
				t.Errorf("%s: backlogs = %v", name, b)
			}
		})
	}
}

// A sharedResult takes 100 turns to compute.
type sharedResult struct {
	mu       Mutex
	attempts int
	done     bool
}

func (r *sharedResult) get(w *Work) error {
	r.mu.Lock(w)
	defer r.mu.Unlock(w)
	if !r.done {
		r.attempts++
		r.done = compute(w, 100*turnLength) == nil
	}
	return nil
}

func TestSharedWorkRunsOnEarliestTurn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q, start := busyQueue(t), time.Now()
		var r sharedResult
		go q.Do(t.Context(), busy, r.get)
		synctest.Wait()
		if err := q.Do(t.Context(), other, r.get); err != nil || !r.done || time.Since(start) > 201*turnLength {
			t.Errorf("done = %t after %v: %v", r.done, time.Since(start), err)
		}
	})
}

func TestWorkEndsWithItsLastCaller(t *testing.T) {
	for _, secondStays := range []time.Duration{20 * turnLength, time.Hour} {
		synctest.Test(t, func(t *testing.T) {
			q := New(1)
			var r sharedResult
			errs := make(chan error)
			for _, timeout := range []time.Duration{10 * turnLength, secondStays} {
				ctx, cancel := context.WithTimeout(t.Context(), timeout)
				defer cancel()
				go func() { errs <- q.Do(ctx, busy, r.get) }()
				synctest.Wait()
			}
			err, want := errors.Join(<-errs, <-errs), secondStays == time.Hour
			if r.done != want || r.attempts != 1 || errors.Is(err, context.DeadlineExceeded) == want {
				t.Errorf("second caller stays %v: done = %t after %d attempts: %v", secondStays, r.done, r.attempts, err)
			}
		})
	}
}

func TestCanceledWorkFinishesForCache(t *testing.T) {
	for length, want := range map[time.Duration]int{5 * time.Second: 2, time.Minute: 0} {
		synctest.Test(t, func(t *testing.T) {
			q, errs, finished := New(2), make(chan error), 0
			ctx, cancel := context.WithTimeout(t.Context(), 10*turnLength)
			defer cancel()
			for range 20 {
				go func() { errs <- q.Do(ctx, busy, func(w *Work) error { w.FinishForCache(); return compute(w, length) }) }()
			}
			for range 20 {
				if <-errs == nil {
					finished++
				}
			}
			if finished != want {
				t.Errorf("%d pieces of work of %v finished, want %d", finished, length, want)
			}
		})
	}
}

func TestPanicReleasesSeat(t *testing.T) {
	q := New(1)
	defer func() {
		if cause := recover(); cause != "bug" || q.seats.used != 0 || q.starts[Requests].used != 0 {
			t.Errorf("recovered %v with %d seats in use", cause, q.seats.used)
		}
	}()
	q.Do(t.Context(), busy, func(w *Work) error {
		w.Count(FreeCost + 1)
		panic("bug")
	})
}

func BenchmarkYield(b *testing.B) {
	var y yielder
	for b.Loop() {
		y.add(turnLength)
		y.yieldIfDue()
	}
}

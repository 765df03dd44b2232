package fairqueue

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"
)

func TestBudgetLeavesRoomForOthers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBudget(minBudget)
		for _, c := range []struct {
			token string
			size  int
			fits  bool
		}{{"a", 10 * minBudget, true}, {"a", FreeBytes + 1, false}, {"b", minBudget, true}, {"c", FreeBytes + 1, false}, {"a", FreeBytes, true}} {
			if _, fits := b.TryAcquire(Caller{Token: c.token}, c.size); fits != c.fits {
				t.Errorf("%+v: got %v", c, fits)
			}
		}
	})
}

func TestStalledHoldersLoseTheirLeases(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBudget(minBudget)
		var waits []time.Duration
		var grants []*Grant
		for range 5 {
			start := time.Now()
			g, err := b.Acquire(t.Context(), Caller{}, minBudget)
			if err != nil {
				t.Fatal(err)
			}
			waits, grants = append(waits, time.Since(start)), append(grants, g)
		}
		if want := []time.Duration{0, time.Second, 4 * time.Second, 16 * time.Second, 16 * time.Second}; !slices.Equal(waits, want) {
			t.Errorf("waited %v, want %v", waits, want)
		}
		for _, g := range slices.Concat(grants, grants) {
			g.Release()
		}
		if b.bytes.used != 0 || b.overdue.Load() != 0 {
			t.Errorf("%d bytes are still granted and %d overdue", b.bytes.used, b.overdue.Load())
		}
	})
}

func TestEvaluationWaitsForItsCallersReplies(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q, busy := New(1), Caller{Token: "busy"}
		held, _ := q.Replies.TryAcquire(busy, minBudget)
		go func() {
			g, _ := q.Encode(t.Context(), busy, minBudget, func(w *Work) error { w.Count(minBudget); return nil })
			g.Release()
		}()
		synctest.Wait()
		if all := q.Backlogs(); len(all) != 1 || all[0].Caller != busy {
			t.Errorf("backlogs: %v", all)
		}
		done := make(chan error, 2)
		for _, c := range []Caller{busy, {Token: "other"}} {
			go func() { done <- q.Do(t.Context(), c, func(w *Work) error { w.Count(2 * FreeCost); return nil }) }()
		}
		if synctest.Wait(); len(done) != 1 {
			t.Errorf("%d evaluations ran, want only the other caller's", len(done))
		}
		held.Release()
		if synctest.Wait(); len(done) != 2 {
			t.Error("the evaluation still waits")
		}
	})
}

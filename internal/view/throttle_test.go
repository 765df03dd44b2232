package view_test

import (
	"testing"
	"testing/synctest"
	"time"

	"lictor/internal/acl"
	"lictor/internal/rpc"
	"lictor/internal/state"
	"lictor/internal/view"
	"lictor/kv"
)

func TestThrottledQueryCoalescesChanges(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := start(t, view.Config{})
		defer b.views.Stop()
		slow, key := rpc.Query[kv.Get, []*kv.Entry]{Name: "Slow"}, kv.Get{Key: "a"}
		view.HandleThrottled(b.views, slow, func(tx *state.Tx, az acl.Authorizer, q *kv.Get) ([]*kv.Entry, uint64, error) {
			b.evals.Add(1)
			time.Sleep(50 * time.Millisecond)
			return (&kv.Service{Log: b.log}).Get(tx, az, q)
		})
		b.put(t, "a", "first") // at index 10
		const writes = 95
		go func() {
			for range writes {
				time.Sleep(100 * time.Millisecond)
				b.put(t, "a", time.Now().String())
			}
		}()
		started := time.Now()
		last, err := view.Read(t.Context(), b.views, slow, &view.Options{MinIndex: 10 + writes - 1}, key)
		if err != nil {
			t.Fatal(err)
		}
		if took := time.Since(started); last.Result.Index() != 10+writes || took > 11*time.Second {
			t.Errorf("got index %d after %s, want the last write within one pause", last.Result.Index(), took)
		}
		if n := b.evals.Load(); n > 12 {
			t.Errorf("%d evaluations in 10s, want one per second", n)
		}

		b.put(t, "a", "newest")
		if got, err := view.Read(t.Context(), b.views, slow, &view.Options{}, key); err != nil || got.Result.Index() != last.Result.Index()+1 {
			t.Errorf("a new request missed the latest write: %v", err)
		}
	})
}

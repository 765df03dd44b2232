package view_test

import (
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"lictor/internal/acl"
	"lictor/internal/rpc"
	"lictor/internal/state"
	"lictor/internal/view"
	"lictor/kv"
)

// A request sees a passive input at once. A waiter costs nothing until the next write, and then gets the content that it lacks.
func TestPassiveInputReachesRequestsBeforeWaiters(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := start(t, view.Config{})
		defer b.views.Stop()
		var evals atomic.Int64
		query, s := rpc.Query[kv.Get, []*kv.Entry]{Name: "Test.Passive"}, &kv.Service{Log: b.log}
		view.Handle(b.views, query, func(tx *state.Tx, az acl.Authorizer, q *kv.Get) ([]*kv.Entry, uint64, error) {
			evals.Add(1)
			_, index, _ := s.Get(tx, az, &kv.Get{Key: "active"})
			entries, _, err := s.Get(tx.Passive(), az, q)
			return entries, index, err
		})
		read := func(index uint64) view.Answer[[]*kv.Entry] {
			return must(view.Read(t.Context(), b.views, query, &view.Options{MinIndex: index, Wait: time.Minute}, kv.Get{Key: "passive"}))
		}
		b.put(t, "active", "1")
		b.put(t, "passive", "old")
		index, woken := read(0).Result.Index(), make(chan uint64, 1)
		go func() { woken <- read(index).Result.Index() }()
		synctest.Wait()

		b.put(t, "passive", "new")
		synctest.Wait()
		if n := evals.Load(); n != 1 {
			t.Errorf("%d evaluations without a second request", n)
		}
		if a := read(0); string(a.Value()[0].Value) != "new" || a.Result.Index() != index {
			t.Errorf("a request got %q at index %d, want the new value at %d", a.Value()[0].Value, a.Result.Index(), index)
		}
		b.put(t, "active", "2")
		if got := <-woken; got <= index {
			t.Error("the next write did not wake the waiter, which holds the old value")
		}
	})
}

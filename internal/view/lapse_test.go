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
	"lictor/internal/view/list"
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

// Programs such as consul-template reload their application for each new index, and the order of ?near changes constantly.
func TestNewOrderKeepsIndexOnClientAgent(t *testing.T) {
	withCluster(t, view.Config{}, func(t *testing.T, s *cluster) {
		query, service := rpc.Query[kv.List, kv.Tree]{Name: "Test.Ordered"}, &kv.Service{Log: s.log}
		ordered := service.List()
		open := ordered.Open
		ordered.Open = func(q *kv.List) (*list.Source[*kv.Entry], error) { // the value of the key "first" names the first row
			source := must(open(q))
			scan, index := source.Scan, source.Index
			source.Changed = nil
			source.Index = func(tx *state.Tx, scanned []list.Span, previous uint64) uint64 {
				kv.Entries.Get(tx.Passive(), "first")
				return index(tx, scanned, previous)
			}
			source.Scan = func(tx *state.Tx, span list.Span, yield list.Yield[*kv.Entry]) {
				scan(tx, span, func(key string, e *kv.Entry, excluded error) {
					switch string(kv.Entries.Get(tx, "first").Value) {
					case key:
						key = "0"
					case "replace " + key: // as new permissions can do under one index
						e = &kv.Entry{Key: "other"}
					}
					yield(key, e, excluded)
				})
			}
			return source, nil
		}
		for _, v := range []*view.Views{s.views, s.second, s.agent} {
			view.HandleList(v, query, ordered)
		}
		read := func(index uint64) view.Answer[kv.Tree] {
			return must(view.Read(t.Context(), s.agent, query, &view.Options{MinIndex: index, Wait: time.Minute}, kv.List{Prefix: "n/"}))
		}
		s.put(t, "first", "n/1")
		s.put(t, "n/1", "")
		s.put(t, "n/2", "")
		index, woken := read(0).Result.Index(), make(chan uint64, 1)
		go func() { woken <- read(index).Result.Index() }()
		synctest.Wait()

		s.put(t, "first", "n/2")
		if a := read(0); a.Value().Entries[0].Key != "n/2" || a.Result.Index() != index {
			t.Errorf("a request got %s first at index %d, want n/2 at %d", a.Value().Entries[0].Key, a.Result.Index(), index)
		}
		synctest.Wait()
		if len(woken) > 0 {
			t.Error("the new order woke the waiter")
		}
		s.put(t, "first", "replace n/1")
		read(0)
		if got := <-woken; got <= index {
			t.Error("another row at the same server index did not wake the waiter")
		}
	})
}

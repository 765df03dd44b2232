package view_test

import (
	"context"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"lictor/internal/foundation/fairqueue"
	"lictor/internal/foundation/inputlimit"
	"lictor/internal/view"
	"lictor/internal/view/rowset"
	"lictor/kv"
)

func TestLargeResultIsFetchedOnce(t *testing.T) {
	withCluster(t, view.Config{}, func(t *testing.T, s *cluster) {
		large := strings.Repeat("x", 2*fairqueue.FreeBytes)
		s.put(t, "a", large)
		s.link.latency = 50 * time.Millisecond
		var readers sync.WaitGroup
		for range 20 {
			readers.Go(func() {
				if a, err := s.agentRead(t.Context(), "a", view.Options{}); err != nil || value(a) != large {
					t.Errorf("%d bytes, %v", len(value(a)), err)
				}
			})
			time.Sleep(2 * time.Millisecond)
		}
		readers.Wait()
		if n := s.link.received.Load(); n >= 2*int64(len(large)) {
			t.Errorf("received %d bytes for a result of %d", n, len(large))
		}
	})
}

func TestLargeReadSeesWriteDuringTransfer(t *testing.T) {
	withCluster(t, view.Config{}, func(t *testing.T, s *cluster) {
		large := strings.Repeat("x", 2*fairqueue.FreeBytes)
		for _, latency := range []time.Duration{100 * time.Millisecond, time.Hour} { // the second transfer hangs
			s.put(t, "a", large+"old")
			s.link.latency = latency
			go s.agentRead(t.Context(), "a", view.Options{})
			time.Sleep(latency)
			synctest.Wait()
			s.link.latency = 0
			s.put(t, "a", large+"new")
			start := time.Now()
			if a, err := s.agentRead(t.Context(), "a", view.Options{}); err != nil || value(a) != large+"new" || time.Since(start) > 2*time.Second {
				t.Errorf("got %q after %v, %v", strings.TrimLeft(value(a), "x"), time.Since(start), err)
			}
		}
	})
}

func TestFetchedResultsInFlightAreBounded(t *testing.T) {
	withCluster(t, view.Config{}, func(t *testing.T, s *cluster) {
		large := strings.Repeat("x", 2<<20)
		var readers sync.WaitGroup
		var held atomic.Int32
		for i := range 10 {
			s.put(t, strconv.Itoa(i), large)
			readers.Go(func() {
				ctx, cancel := context.WithCancel(t.Context())
				defer cancel()
				if a, err := s.agentRead(ctx, strconv.Itoa(i), view.Options{HoldsResult: true}); err != nil || value(a) != large {
					t.Errorf("%d bytes, %v", len(value(a)), err)
				}
				defer held.Add(-1)
				if n := held.Add(1); n > 4 {
					t.Errorf("%d results are in flight", n)
				}
				time.Sleep(100 * time.Millisecond)
			})
		}
		synctest.Wait()
		start := time.Now()
		if _, err := s.agentRead(t.Context(), "a", view.Options{}); err != nil || time.Since(start) > 0 {
			t.Errorf("a small read took %v, %v", time.Since(start), err)
		}
		readers.Wait()
	})
}

func TestStalledReadersShareOneGrant(t *testing.T) {
	withCluster(t, view.Config{}, func(t *testing.T, s *cluster) {
		s.put(t, "a", strings.Repeat("x", 1<<20))
		a := must(s.agentRead(t.Context(), "a", view.Options{}))
		var writing atomic.Int32
		stall := func(rowset.Part) error { writing.Add(1); <-t.Context().Done(); return nil }
		for range 20 {
			go a.SendJSON(t.Context(), fairqueue.Caller{}, false, stall)
			go a.SendPretty(t.Context(), fairqueue.Caller{}, false, stall)
			synctest.Wait()
		}
		if n := writing.Load(); n != 40 {
			t.Errorf("%d of 40 responses have started", n)
		}
	})
}

func TestPrettyListEqualsIndentedJSON(t *testing.T) {
	withCluster(t, view.Config{}, func(t *testing.T, s *cluster) {
		for i := range 6 { // from one part to several
			s.put(t, strconv.Itoa(i), strings.Repeat("x", 100<<10))
			a := must(view.Read(t.Context(), s.views, kv.ListQuery, &view.Options{}, kv.List{}))
			var got string
			err := a.SendPretty(t.Context(), fairqueue.Caller{}, false, func(p rowset.Part) error { got = string(p.Data); return nil })
			if want := string(inputlimit.Indent(must(a.JSON()))) + "\n"; err != nil || got != want {
				t.Fatalf("got %d bytes, want %d; %v", len(got), len(want), err)
			}
		}
	})
}

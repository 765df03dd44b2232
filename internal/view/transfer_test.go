package view_test

import (
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"lictor/internal/foundation/fairqueue"
	"lictor/internal/foundation/inputlimit"
	"lictor/internal/rpc"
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

// Whether a reader waits before or after its fetch decides if its caller has a backlog, so the test sets that order.
func TestHundredSlowReadersOfDifferentResults(t *testing.T) {
	for name, backlog := range map[string]bool{"readers wait to fetch": false, "readers wait with their results": true} {
		t.Run(name, func(t *testing.T) {
			withCluster(t, view.Config{}, func(t *testing.T, s *cluster) {
				large := strings.Repeat("x", 1<<20)
				download := func(key string, h rpc.Header, fetched, writing func()) {
					a, err := s.agentRead(t.Context(), key, view.Options{Header: h})
					if fetched(); err == nil {
						err = a.Result.Send(t.Context(), h.Origin().Caller(), view.Format{}, func(rowset.Part) error { writing(); return nil })
					}
					if err != nil {
						t.Errorf("%s: %v", key, err)
					}
				}
				var readers sync.WaitGroup
				var started atomic.Int32
				fetched := func() {
					if backlog {
						time.Sleep(time.Second) // until all readers have fetched
					}
				}
				for i := range 100 {
					s.put(t, strconv.Itoa(i), large)
					readers.Go(func() {
						download(strconv.Itoa(i), rpc.Header{}, fetched, func() { started.Add(1); time.Sleep(time.Hour) })
					})
					synctest.Wait()
				}
				time.Sleep(time.Minute)
				if n := started.Load(); n < 48 || n > 64 { // each holds about 2 MiB; the ceiling is 96 MiB, and the reserve 32
					t.Errorf("%d responses have started", n)
				}
				s.put(t, "small", large[:fairqueue.FreeBytes/2])
				s.put(t, "export", strings.Repeat(large, 5))
				s.put(t, "settings", large[:300_000])
				for _, c := range []struct {
					key    string
					header rpc.Header
					waits  bool
				}{
					{"small", rpc.Header{}, false},
					{"export", rpc.Header{Source: "another"}, false},
					{"99", rpc.Header{Agent: true}, false},
					{"settings", rpc.Header{}, backlog},
				} {
					start := time.Now()
					if download(c.key, c.header, func() {}, func() {}); (time.Since(start) > 0) != c.waits {
						t.Errorf("%+v waited for %v", c, time.Since(start))
					}
				}
				if readers.Wait(); started.Load() != 100 {
					t.Errorf("%d responses were written", started.Load())
				}
			})
		})
	}
}

func TestStalledReadersShareOneGrant(t *testing.T) {
	withCluster(t, view.Config{}, func(t *testing.T, s *cluster) {
		s.put(t, "a", strings.Repeat("x", 1<<20))
		a := must(s.agentRead(t.Context(), "a", view.Options{}))
		var writing atomic.Int32
		stall := func(rowset.Part) error { writing.Add(1); <-t.Context().Done(); return nil }
		for range 100 {
			go a.Result.Send(t.Context(), fairqueue.Caller{}, view.Format{}, stall)
			go a.Result.Send(t.Context(), fairqueue.Caller{}, view.Format{Pretty: true}, stall)
			synctest.Wait()
		}
		if n := writing.Load(); n != 200 {
			t.Errorf("%d of 200 responses have started", n)
		}
	})
}

func TestPrettyListEqualsIndentedJSON(t *testing.T) {
	withCluster(t, view.Config{}, func(t *testing.T, s *cluster) {
		for i := range 6 { // from one part to several
			s.put(t, strconv.Itoa(i), strings.Repeat("x", 100<<10))
			a := must(view.Read(t.Context(), s.views, kv.ListQuery, &view.Options{}, kv.List{}))
			var got string
			err := a.Result.Send(t.Context(), fairqueue.Caller{}, view.Format{Pretty: true}, func(p rowset.Part) error { got = string(p.Data); return nil })
			if want := string(inputlimit.Indent(must(a.Result.JSON()))) + "\n"; err != nil || got != want {
				t.Fatalf("got %d bytes, want %d; %v", len(got), len(want), err)
			}
		}
	})
}

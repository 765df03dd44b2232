package view_test

import (
	"context"
	"errors"
	"fmt"
	"sync"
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

// withCluster runs a test of an agent and its servers in fake time.
func withCluster(t *testing.T, c view.Config, do func(t *testing.T, s *cluster)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		s := newCluster(t, c)
		defer s.stop() // would hang, and the bubble fail, if a goroutine were left
		s.put(t, "a", "1")
		do(t, s)
	})
}

// Each plain read is an RPC. An unchanged result comes without a body, and is encoded once.
func TestRemoteRead(t *testing.T) {
	withCluster(t, view.Config{}, func(t *testing.T, s *cluster) {
		var bodies [3][]byte
		for i := range bodies {
			a, err := s.agentRead(t.Context(), "a", []view.Options{{}, stale, {ReadOptions: state.ReadOptions{Consistency: state.Consistent}}}[i])
			if err != nil || value(a) != "1" || a.Result.Index() != 10 || !a.KnownLeader {
				t.Fatalf("%q at %d, %v", value(a), a.Result.Index(), err)
			}
			bodies[i], _ = a.Result.JSON()
			if a.Result.Fresh() {
				t.Error("the result of a plain read claims to be fresh")
			}
		}
		if &bodies[0][0] != &bodies[1][0] || &bodies[0][0] != &bodies[2][0] {
			t.Error("encoded more than once")
		}
		if fetches, n := s.link.fetches.Load(), s.link.bodies.Load(); fetches != 3 || n != 1 {
			t.Errorf("%d fetches, %d responses with a body", fetches, n)
		}
		s.put(t, "a", "2")
		if a, err := s.agentRead(t.Context(), "a", view.Options{}); value(a) != "2" || a.Result.Index() != 11 {
			t.Errorf("after a write: %q, %v", value(a), err)
		}
		if want, err := s.testServer.read(t.Context(), "a", 0, 0); err != nil {
			t.Error(err)
		} else if got, _ := s.agentRead(t.Context(), "a", view.Options{}); string(must(got.Result.JSON())) != string(must(want.Result.JSON())) {
			t.Errorf("got %s, want %s", must(got.Result.JSON()), must(want.Result.JSON()))
		}
		if a, err := s.agentRead(t.Context(), "none", view.Options{}); err != nil || string(must(a.Result.JSON())) != "null" {
			t.Errorf("missing key: %v", err)
		}
	})
}

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func TestRemoteErrors(t *testing.T) {
	withCluster(t, view.Config{}, func(t *testing.T, s *cluster) {
		_, err := s.agentRead(t.Context(), "a", view.Options{Header: rpc.Header{Datacenter: "dc2"}})
		if rpc.CodeOf(err) != rpc.NoDatacenter {
			t.Errorf("another datacenter: %v", err)
		}
		_, err = view.Read(t.Context(), s.agent, rpc.Query[kv.Get, int]{Name: "Test.None"}, &view.Options{}, kv.Get{})
		if rpc.CodeOf(err) != rpc.NotImplemented {
			t.Errorf("an unknown query: %v", err)
		}
		s.link.disconnect()
		for _, opts := range []view.Options{{}, stale, cached, {MinIndex: 10}} {
			if a, err := s.agentRead(t.Context(), "a", opts); !errors.Is(err, errDisconnected) {
				t.Errorf("without a server: %q, %v", value(a), err)
			}
		}
	})
}

// Concurrent reads share a fetch, but only one that starts after they arrive.
func TestFetchesAreCoalesced(t *testing.T) {
	withCluster(t, view.Config{}, func(t *testing.T, s *cluster) {
		s.link.latency = 400 * time.Microsecond
		var wg sync.WaitGroup
		read := func(want string) {
			wg.Go(func() {
				if a, err := s.agentRead(t.Context(), "a", view.Options{}); value(a) != want {
					t.Errorf("got %q, %v, want %q", value(a), err, want)
				}
			})
		}
		read("1")
		synctest.Wait()
		time.Sleep(600 * time.Microsecond) // the response is in flight
		s.put(t, "a", "2")
		for range 100 {
			read("2")
		}
		wg.Wait()
		if n := s.link.fetches.Load(); n != 2 {
			t.Errorf("%d fetches", n)
		}
	})
}

// On a high-latency link, earlier reads add narrow delay, and bursts are still coalesced.
func TestFetchesOverlapOnSlowLink(t *testing.T) {
	withCluster(t, view.Config{}, func(t *testing.T, s *cluster) {
		const latency = 40 * time.Millisecond
		s.link.latency = latency
		var wg sync.WaitGroup
		read := func(number int, maxDelay time.Duration) {
			for range number {
				wg.Go(func() {
					started := time.Now()
					_, err := s.agentRead(t.Context(), "a", view.Options{})
					if took := time.Since(started); err != nil || took > 2*latency+maxDelay {
						t.Errorf("%v after %v", err, took)
					}
				})
			}
			synctest.Wait()
		}
		for range 20 {
			read(1, 0)
			time.Sleep(5 * time.Millisecond)
		}
		wg.Wait()
		read(50, 0)
		wg.Wait()
		s.link.fetches.Store(0)
		for range 100 {
			read(20, 3*time.Millisecond)
			time.Sleep(100 * time.Microsecond)
		}
		wg.Wait()
		if n := s.link.fetches.Load(); n > 80 {
			t.Errorf("%d fetches for 2,000 readers within 10 ms", n)
		}
	})
}

// A canceled reader ends only its own wait; the last one cancels the fetch.
func TestCoalescedReadersCancel(t *testing.T) {
	withCluster(t, view.Config{}, func(t *testing.T, s *cluster) {
		s.link.latency = time.Hour
		var wg sync.WaitGroup
		impatient := func(wait time.Duration) {
			wg.Go(func() {
				ctx, cancel := context.WithTimeout(t.Context(), wait)
				defer cancel()
				started := time.Now()
				if _, err := s.agentRead(ctx, "a", view.Options{}); !errors.Is(err, context.DeadlineExceeded) || time.Since(started) != wait {
					t.Errorf("ended after %v with %v", time.Since(started), err)
				}
			})
			synctest.Wait()
		}
		impatient(time.Second)
		impatient(3 * time.Second)
		impatient(2 * time.Second)
		wg.Wait()
		s.link.latency = 0
		if a, err := s.agentRead(t.Context(), "a", view.Options{}); value(a) != "1" {
			t.Errorf("%v", err)
		}
	})
}

func TestHungFetchDoesNotBlockLaterReads(t *testing.T) {
	withCluster(t, view.Config{}, func(t *testing.T, s *cluster) {
		s.link.latency = time.Hour
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		var wg sync.WaitGroup
		wg.Go(func() { s.agentRead(ctx, "a", view.Options{}) })
		synctest.Wait()
		s.link.latency = 0
		started := time.Now()
		if _, err := s.agentRead(t.Context(), "a", view.Options{}); err != nil || time.Since(started) > time.Second {
			t.Errorf("%v after %v", err, time.Since(started))
		}
		cancel()
		wg.Wait()
	})
}

func TestRemoteStop(t *testing.T) {
	for name, opts := range map[string]view.Options{"plain": {}, "cached": cached, "blocking": {MinIndex: 10}, "blocking and cached": {Cached: true, MinIndex: 10}} {
		t.Run(name, func(t *testing.T) {
			withCluster(t, view.Config{}, func(t *testing.T, s *cluster) {
				if opts.MinIndex == 0 {
					s.link.latency = time.Hour
				}
				done := make(chan error)
				for range 3 {
					go func() { _, err := s.agentRead(t.Context(), "a", opts); done <- err }()
				}
				synctest.Wait()
				s.agent.Stop()
				for range 3 {
					if err := <-done; !errors.Is(err, state.ErrStopped) {
						t.Errorf("got %v", err)
					}
				}
				if _, err := s.agentRead(t.Context(), "a", opts); !errors.Is(err, state.ErrStopped) {
					t.Errorf("after Stop: %v", err)
				}
			})
		})
	}
}

// Each token has its own result, filtered by its permissions.
func TestRemoteTokens(t *testing.T) {
	withCluster(t, view.Config{}, func(t *testing.T, s *cluster) {
		s.views.Resolve = func(_ context.Context, token string) (acl.Authorizer, error) {
			if token == "good" {
				return acl.AllowAll(), nil
			}
			return nil, rpc.Errorf(rpc.PermissionDenied, "token not found")
		}
		for range 2 {
			for token, may := range map[string]bool{"good": true, "bad": false, "": false} {
				for _, c := range []bool{false, true} {
					a, err := s.agentRead(t.Context(), "a", view.Options{Header: rpc.Header{Token: token}, Cached: c})
					if (value(a) == "1") != may || (rpc.CodeOf(err) == rpc.PermissionDenied) == may && err != nil {
						t.Errorf("token %q: %q, %v", token, value(a), err)
					}
				}
			}
		}
	})
}

// A token whose permissions change sees the matching result, even if the server evaluated that before the token's old one.
func TestRemoteTokenChanges(t *testing.T) {
	withCluster(t, view.Config{}, func(t *testing.T, s *cluster) {
		var broad atomic.Bool
		s.views.Resolve = func(_ context.Context, token string) (acl.Authorizer, error) {
			if token == "broad" || token == "changes" && broad.Load() {
				return acl.AllowAll(), nil
			}
			return acl.DenyAll(), nil
		}
		query := rpc.Query[kv.Get, string]{Name: "Test.Permissions"}
		view.Handle(s.views, query, func(_ *state.Tx, az acl.Authorizer, _ *kv.Get) (string, uint64, error) {
			return map[bool]string{true: "broad", false: "narrow"}[az.Allow(acl.Key, "a", acl.Read)], 5, nil
		})
		view.Handle(s.agent, query, nil)
		read := func(token string, cached bool) string {
			a, err := view.Read(t.Context(), s.agent, query, &view.Options{Header: rpc.Header{Token: token}, Cached: cached}, kv.Get{Key: "a"})
			if err != nil {
				t.Fatal(err)
			}
			return a.Value()
		}
		read("broad", false)
		read("narrow", false)
		for _, want := range []string{"narrow", "broad", "narrow", "broad"} {
			broad.Store(want == "broad")
			if got := read("changes", false); got != want {
				t.Errorf("a token that may see %s sees %s", want, got)
			}
		}
		broad.Store(false)
		if got := read("changes", true); got != "narrow" {
			t.Errorf("a new subscription sees %s", got)
		}

		broad.Store(true)
		read("changes", false)
		started := time.Now()
		time.AfterFunc(time.Second, func() {
			broad.Store(false)
			s.link.disconnect()
			s.link.reconnect(0)
		})
		opts := view.Options{Header: rpc.Header{Token: "changes"}, Wait: time.Minute}
		now, err := view.Read(t.Context(), s.agent, query, &opts, kv.Get{Key: "a"})
		if err != nil {
			t.Fatal(err)
		}
		opts.MinIndex = now.Result.Index()
		then, err := view.Read(t.Context(), s.agent, query, &opts, kv.Get{Key: "a"})
		if err != nil || then.Value() != "narrow" || then.Result.Index() <= now.Result.Index() || time.Since(started) > 10*time.Second {
			t.Errorf("the blocking query got %s at %d after %s, and had %d: %v", then.Value(), then.Result.Index(), time.Since(started), now.Result.Index(), err)
		}
	})
}

// A change of permissions also applies when the agent moves to another relay for a remote datacenter.
func TestTokenChangesBehindAnotherServer(t *testing.T) {
	withCluster(t, view.Config{}, func(t *testing.T, s *cluster) {
		var narrow atomic.Bool
		s.views.Resolve = func(_ context.Context, token string) (acl.Authorizer, error) {
			if token == "narrow" || narrow.Load() {
				return acl.DenyAll(), nil
			}
			return acl.AllowAll(), nil
		}
		query := rpc.Query[kv.Get, string]{Name: "Test.Permissions"}
		eval := func(_ *state.Tx, az acl.Authorizer, _ *kv.Get) (string, uint64, error) {
			return map[bool]string{true: "broad", false: "narrow"}[az.Allow(acl.Key, "a", acl.Read)], 5, nil
		}
		view.Handle(s.views, query, eval)
		between := newLink()
		for range 2 {
			server := view.New(view.Config{Log: s.log, Source: s.link, Datacenter: "dc2"})
			defer server.Stop()
			view.Handle(server, query, eval)
			between.servers = append(between.servers, server)
		}
		for _, cached := range []bool{false, true} {
			agent := view.New(view.Config{Source: between, Datacenter: "dc2"})
			defer agent.Stop()
			view.Handle(agent, query, nil)
			read := func(token string, cached bool) string {
				t.Helper()
				opts := view.Options{Header: rpc.Header{Token: token, Datacenter: "dc1"}, Cached: cached}
				a, err := view.Read(t.Context(), agent, query, &opts, kv.Get{Key: fmt.Sprint(cached)})
				if err != nil {
					t.Fatal(err)
				}
				return a.Value()
			}
			narrow.Store(false)
			between.switchTo(0)
			read("narrow", cached)
			if got := read("changes", cached); got != "broad" {
				t.Errorf("before the change, the token sees %s", got)
			}
			synctest.Wait() // until the streams are open
			narrow.Store(true)
			between.disconnect()
			between.reconnect(1)
			time.Sleep(10 * time.Second)
			if got := read("changes", cached); got != "narrow" {
				t.Errorf("with cached %t, a token that may see narrow sees %s", cached, got)
			}
		}
	})
}

// The index stays when another server returns the same result at a different index.
func TestSameAnswerOfAnotherServer(t *testing.T) {
	withCluster(t, view.Config{}, func(t *testing.T, s *cluster) {
		s.link.switchTo(1)
		s.agentRead(t.Context(), "none", stale)
		s.put(t, "b", "1") // raises the index of missing keys, except on the server that has cached the result
		s.link.switchTo(0)
		a, _ := s.agentRead(t.Context(), "none", view.Options{})
		for i := range 4 {
			s.link.switchTo(i % 2)
			if b, err := s.agentRead(t.Context(), "none", stale); err != nil || b.Result.Index() != a.Result.Index() {
				t.Errorf("index %d, then %d, %v", a.Result.Index(), b.Result.Index(), err)
			}
		}
	})
}

func TestRemoteIsBounded(t *testing.T) {
	withCluster(t, view.Config{MaxEntries: 100, MaxBytes: 100 << 10, MaxIdleStreams: 20}, func(t *testing.T, s *cluster) {
		s.put(t, "large", string(make([]byte, 4<<10)))
		for i := range 1000 {
			for _, c := range []bool{false, true} {
				a, err := view.Read(t.Context(), s.agent, kv.ListQuery, &view.Options{Cached: c, Header: rpc.Header{Token: fmt.Sprint(i)}}, kv.List{Prefix: "large"})
				if err != nil || len(a.Value().Entries) != 1 {
					t.Fatal(err)
				}
				must(a.Result.JSON())
			}
			if n, bytes := s.agent.Size(); n > 101 || bytes > 120<<10 {
				t.Fatalf("%d results of %d bytes are cached", n, bytes)
			}
		}
		synctest.Wait()
		if n := s.link.streams.Load(); n > 20 {
			t.Errorf("%d streams are open", n)
		}
	})
}

func BenchmarkRemoteUnchanged(b *testing.B) {
	s := newCluster(b, view.Config{})
	defer s.stop()
	s.put(b, "a", "1")
	for b.Loop() {
		if _, err := s.agentRead(b.Context(), "a", view.Options{}); err != nil {
			b.Fatal(err)
		}
	}
}

func BenchmarkCached(b *testing.B) {
	s := newCluster(b, view.Config{})
	defer s.stop()
	s.put(b, "a", "1")
	for b.Loop() {
		if _, err := s.agentRead(b.Context(), "a", cached); err != nil {
			b.Fatal(err)
		}
	}
}

// The preferred server may be down or catching up when a cached read subscribes. Another server can still respond, also without a leader.
func TestFailedFirstStreamServesNoOldResult(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newCluster(t, view.Config{})
		defer s.stop()
		s.put(t, "k", "old")
		succeed(s.agentRead(t.Context(), "k", view.Options{}))
		s.put(t, "k", "new")
		time.Sleep(time.Minute)

		s.link.leaderless.Store(true)
		s.link.latency = 10 * time.Millisecond
		var readers sync.WaitGroup
		for range 3 {
			readers.Go(func() {
				if a, err := s.agentRead(t.Context(), "k", cached); value(a) != "new" {
					t.Errorf("got %q (%v), want the new value", value(a), err)
				}
			})
		}
		readers.Wait()
	})
}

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

// inBubble runs a test of an agent and its servers in fake time.
func inBubble(t *testing.T, c view.Config, do func(t *testing.T, s *site)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		s := newSite(t, c)
		defer s.stop() // would hang, and the bubble fail, if a goroutine were left
		s.put(t, "a", "1")
		do(t, s)
	})
}

// A plain read asks a server each time. What has not changed comes without a body, and is encoded once.
func TestRemoteRead(t *testing.T) {
	inBubble(t, view.Config{}, func(t *testing.T, s *site) {
		var bodies [3][]byte
		for i := range bodies {
			a, err := s.ask(t.Context(), "a", []view.Options{{}, stale, {ReadOptions: state.ReadOptions{Consistency: state.Consistent}}}[i])
			if err != nil || value(a) != "1" || a.Index() != 10 || !a.KnownLeader {
				t.Fatalf("%q at %d, %v", value(a), a.Index(), err)
			}
			bodies[i], _ = a.JSON()
			if a.Fresh() {
				t.Error("the result of a plain read claims to be fresh")
			}
		}
		if &bodies[0][0] != &bodies[1][0] || &bodies[0][0] != &bodies[2][0] {
			t.Error("encoded more than once")
		}
		if fetches, n := s.link.fetches.Load(), s.link.bodies.Load(); fetches != 3 || n != 1 {
			t.Errorf("%d questions, %d answers with a body", fetches, n)
		}
		s.put(t, "a", "2")
		if a, err := s.ask(t.Context(), "a", view.Options{}); value(a) != "2" || a.Index() != 11 {
			t.Errorf("after a write: %q, %v", value(a), err)
		}
		if want, err := s.bench.read(t.Context(), "a", 0, 0); err != nil {
			t.Error(err)
		} else if got, _ := s.ask(t.Context(), "a", view.Options{}); string(must(got.JSON())) != string(must(want.JSON())) {
			t.Errorf("got %s, want %s", must(got.JSON()), must(want.JSON()))
		}
		if a, err := s.ask(t.Context(), "none", view.Options{}); err != nil || string(must(a.JSON())) != "null" {
			t.Errorf("of nothing: %v", err)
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
	inBubble(t, view.Config{}, func(t *testing.T, s *site) {
		_, err := s.ask(t.Context(), "a", view.Options{Header: rpc.Header{Datacenter: "dc2"}})
		if rpc.CodeOf(err) != rpc.NoDatacenter {
			t.Errorf("another datacenter: %v", err)
		}
		_, err = view.Read(t.Context(), s.agent, rpc.Query[kv.Get, int]{Name: "Test.None"}, &view.Options{}, kv.Get{})
		if rpc.CodeOf(err) != rpc.NotImplemented {
			t.Errorf("an unknown query: %v", err)
		}
		s.link.sever()
		for _, opts := range []view.Options{{}, stale, cached, {MinIndex: 10}} {
			if a, err := s.ask(t.Context(), "a", opts); !errors.Is(err, errCut) {
				t.Errorf("without a server: %q, %v", value(a), err)
			}
		}
	})
}

// Reads at the same moment share a question, but only one that begins after they have come.
func TestReadersShareQuestions(t *testing.T) {
	inBubble(t, view.Config{}, func(t *testing.T, s *site) {
		s.link.slow = 400 * time.Microsecond
		var all sync.WaitGroup
		read := func(want string) {
			all.Go(func() {
				if a, err := s.ask(t.Context(), "a", view.Options{}); value(a) != want {
					t.Errorf("got %q, %v, want %q", value(a), err, want)
				}
			})
		}
		read("1")
		synctest.Wait()
		time.Sleep(600 * time.Microsecond) // the answer is on its way back
		s.put(t, "a", "2")
		for range 100 {
			read("2")
		}
		all.Wait()
		if n := s.link.fetches.Load(); n != 2 {
			t.Errorf("%d questions", n)
		}
	})
}

// Who asks for what is far away waits no longer because others have asked before, and yet many ask together.
func TestReadersOfWhatIsFar(t *testing.T) {
	inBubble(t, view.Config{}, func(t *testing.T, s *site) {
		const way = 40 * time.Millisecond
		s.link.slow = way
		var all sync.WaitGroup
		read := func(number int, most time.Duration) {
			for range number {
				all.Go(func() {
					began := time.Now()
					_, err := s.ask(t.Context(), "a", view.Options{})
					if took := time.Since(began); err != nil || took > 2*way+most {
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
		all.Wait()
		read(50, 0)
		all.Wait()
		s.link.fetches.Store(0)
		for range 100 {
			read(20, 3*time.Millisecond)
			time.Sleep(100 * time.Microsecond)
		}
		all.Wait()
		if n := s.link.fetches.Load(); n > 80 {
			t.Errorf("%d questions of 2,000 readers within 10 ms", n)
		}
	})
}

// A reader that goes away ends its own wait and nobody else's; the last one ends the question.
func TestReadersOfAQuestionGoAway(t *testing.T) {
	inBubble(t, view.Config{}, func(t *testing.T, s *site) {
		s.link.slow = time.Hour
		var all sync.WaitGroup
		impatient := func(wait time.Duration) {
			all.Go(func() {
				ctx, cancel := context.WithTimeout(t.Context(), wait)
				defer cancel()
				began := time.Now()
				if _, err := s.ask(ctx, "a", view.Options{}); !errors.Is(err, context.DeadlineExceeded) || time.Since(began) != wait {
					t.Errorf("ended after %v with %v", time.Since(began), err)
				}
			})
			synctest.Wait()
		}
		impatient(time.Second)
		impatient(3 * time.Second)
		impatient(2 * time.Second)
		all.Wait()
		s.link.slow = 0
		if a, err := s.ask(t.Context(), "a", view.Options{}); value(a) != "1" {
			t.Errorf("%v", err)
		}
	})
}

// A question that hangs does not hold up those who come later.
func TestQuestionHangs(t *testing.T) {
	inBubble(t, view.Config{}, func(t *testing.T, s *site) {
		s.link.slow = time.Hour
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		var all sync.WaitGroup
		all.Go(func() { s.ask(ctx, "a", view.Options{}) })
		synctest.Wait()
		s.link.slow = 0
		began := time.Now()
		if _, err := s.ask(t.Context(), "a", view.Options{}); err != nil || time.Since(began) > time.Second {
			t.Errorf("%v after %v", err, time.Since(began))
		}
		cancel()
		all.Wait()
	})
}

func TestRemoteStop(t *testing.T) {
	for name, opts := range map[string]view.Options{"plain": {}, "cached": cached, "blocking": {MinIndex: 10}, "blocking and cached": {Cached: true, MinIndex: 10}} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, view.Config{}, func(t *testing.T, s *site) {
				if opts.MinIndex == 0 {
					s.link.slow = time.Hour
				}
				done := make(chan error)
				for range 3 {
					go func() { _, err := s.ask(t.Context(), "a", opts); done <- err }()
				}
				synctest.Wait()
				s.agent.Stop()
				for range 3 {
					if err := <-done; !errors.Is(err, state.ErrStopped) {
						t.Errorf("got %v", err)
					}
				}
				if _, err := s.ask(t.Context(), "a", opts); !errors.Is(err, state.ErrStopped) {
					t.Errorf("after Stop: %v", err)
				}
			})
		})
	}
}

// Each token has a result of its own, and sees what it may.
func TestRemoteTokens(t *testing.T) {
	inBubble(t, view.Config{}, func(t *testing.T, s *site) {
		s.views.Resolve = func(_ context.Context, token string) (acl.Authorizer, error) {
			if token == "good" {
				return acl.AllowAll(), nil
			}
			return nil, rpc.Errorf(rpc.PermissionDenied, "token not found")
		}
		for range 2 {
			for token, may := range map[string]bool{"good": true, "bad": false, "": false} {
				for _, c := range []bool{false, true} {
					a, err := s.ask(t.Context(), "a", view.Options{Header: rpc.Header{Token: token}, Cached: c})
					if (value(a) == "1") != may || (rpc.CodeOf(err) == rpc.PermissionDenied) == may && err != nil {
						t.Errorf("token %q: %q, %v", token, value(a), err)
					}
				}
			}
		}
	})
}

// A token whose rights become those of others sees what they see, also where the server has made their result before the one that the
// token had.
func TestRemoteTokenChanges(t *testing.T) {
	inBubble(t, view.Config{}, func(t *testing.T, s *site) {
		var much atomic.Bool
		s.views.Resolve = func(_ context.Context, token string) (acl.Authorizer, error) {
			if token == "much" || token == "changes" && much.Load() {
				return acl.AllowAll(), nil
			}
			return acl.DenyAll(), nil
		}
		query := rpc.Query[kv.Get, string]{Name: "Test.Rights"}
		view.Handle(s.views, query, func(_ *state.Tx, az acl.Authorizer, _ *kv.Get) (string, uint64, error) {
			return map[bool]string{true: "much", false: "little"}[az.Allow(acl.Key, "a", acl.Read)], 5, nil
		})
		view.Handle(s.agent, query, nil)
		read := func(token string, cached bool) string {
			a, err := view.Read(t.Context(), s.agent, query, &view.Options{Header: rpc.Header{Token: token}, Cached: cached}, kv.Get{Key: "a"})
			if err != nil {
				t.Fatal(err)
			}
			return a.Value()
		}
		read("much", false)
		read("little", false)
		for _, want := range []string{"little", "much", "little", "much"} {
			much.Store(want == "much")
			if got := read("changes", false); got != want {
				t.Errorf("a token that may see %s sees %s", want, got)
			}
		}
		much.Store(false)
		if got := read("changes", true); got != "little" {
			t.Errorf("who begins to follow sees %s", got)
		}

		much.Store(true)
		read("changes", false)
		begun := time.Now()
		time.AfterFunc(time.Second, func() {
			much.Store(false)
			s.link.sever()
			s.link.mend(0)
		})
		opts := view.Options{Header: rpc.Header{Token: "changes"}, Wait: time.Minute}
		now, err := view.Read(t.Context(), s.agent, query, &opts, kv.Get{Key: "a"})
		if err != nil {
			t.Fatal(err)
		}
		opts.MinIndex = now.Index()
		then, err := view.Read(t.Context(), s.agent, query, &opts, kv.Get{Key: "a"})
		if err != nil || then.Value() != "little" || then.Index() <= now.Index() || time.Since(begun) > 10*time.Second {
			t.Errorf("who waits gets %s at %d after %s, and had %d: %v", then.Value(), then.Index(), time.Since(begun), now.Index(), err)
		}
	})
}

// An agent that goes to another server of its own datacenter for answers of a second one sees by the rights that its token has now, too.
func TestTokenChangesBehindAnotherServer(t *testing.T) {
	inBubble(t, view.Config{}, func(t *testing.T, s *site) {
		var little atomic.Bool
		s.views.Resolve = func(_ context.Context, token string) (acl.Authorizer, error) {
			if token == "little" || little.Load() {
				return acl.DenyAll(), nil
			}
			return acl.AllowAll(), nil
		}
		query := rpc.Query[kv.Get, string]{Name: "Test.Rights"}
		eval := func(_ *state.Tx, az acl.Authorizer, _ *kv.Get) (string, uint64, error) {
			return map[bool]string{true: "much", false: "little"}[az.Allow(acl.Key, "a", acl.Read)], 5, nil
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
			little.Store(false)
			between.turn(0)
			read("little", cached)
			if got := read("changes", cached); got != "much" {
				t.Errorf("before, it sees %s", got)
			}
			synctest.Wait() // until all is followed that is to be
			little.Store(true)
			between.sever()
			between.mend(1)
			time.Sleep(10 * time.Second)
			if got := read("changes", cached); got != "little" {
				t.Errorf("with cached %t, a token that may see little sees %s", cached, got)
			}
		}
	})
}

// Servers that give the same answer under different indexes wake nobody in vain.
func TestSameAnswerOfAnotherServer(t *testing.T) {
	inBubble(t, view.Config{}, func(t *testing.T, s *site) {
		s.ask(t.Context(), "none", view.Options{})
		s.put(t, "b", "1") // moves the index of what is not there
		a, _ := s.ask(t.Context(), "none", view.Options{})
		for i := range 4 {
			s.link.turn(i % 2)
			if b, err := s.ask(t.Context(), "none", stale); err != nil || b.Index() != a.Index() {
				t.Errorf("index %d, then %d, %v", a.Index(), b.Index(), err)
			}
		}
	})
}

func TestRemoteIsBounded(t *testing.T) {
	inBubble(t, view.Config{MaxEntries: 100, MaxBytes: 100 << 10, MaxFollowed: 20}, func(t *testing.T, s *site) {
		s.put(t, "large", string(make([]byte, 4<<10)))
		for i := range 1000 {
			for _, c := range []bool{false, true} {
				a, err := view.Read(t.Context(), s.agent, kv.ListQuery, &view.Options{Cached: c, Header: rpc.Header{Token: fmt.Sprint(i)}}, kv.List{Prefix: "large"})
				if err != nil || len(a.Value().Entries) != 1 {
					t.Fatal(err)
				}
				must(a.JSON())
			}
			if n, bytes := s.agent.Size(); n > 101 || bytes > 120<<10 {
				t.Fatalf("%d results of %d bytes are kept", n, bytes)
			}
		}
		synctest.Wait()
		if n := s.link.streams.Load(); n > 20 {
			t.Errorf("%d results are followed", n)
		}
	})
}

func BenchmarkRemoteUnchanged(b *testing.B) {
	s := newSite(b, view.Config{})
	defer s.stop()
	s.put(b, "a", "1")
	for b.Loop() {
		if _, err := s.ask(b.Context(), "a", view.Options{}); err != nil {
			b.Fatal(err)
		}
	}
}

func BenchmarkCached(b *testing.B) {
	s := newSite(b, view.Config{})
	defer s.stop()
	s.put(b, "a", "1")
	for b.Loop() {
		if _, err := s.ask(b.Context(), "a", cached); err != nil {
			b.Fatal(err)
		}
	}
}

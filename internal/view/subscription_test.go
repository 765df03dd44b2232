package view_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"lictor/internal/acl"
	aclstore "lictor/internal/acl/store"
	"lictor/internal/rpc"
	"lictor/internal/state"
	"lictor/internal/view"
	"lictor/kv"
)

// blocking returns the options of a query that waits for the second write.
func blocking(wait time.Duration) view.Options { return view.Options{MinIndex: 10, Wait: wait} }

// later calls do after a delay.
func later(after time.Duration, do func()) { time.AfterFunc(after, do) }

// checkElapsed fails unless the time since started is within the bounds.
func checkElapsed(t *testing.T, started time.Time, atLeast, atMost time.Duration) {
	t.Helper()
	if d := time.Since(started); d < atLeast || d > atMost {
		t.Errorf("took %v, want %v to %v", d, atLeast, atMost)
	}
}

func TestRemoteWaitersShareOneStream(t *testing.T) {
	withCluster(t, view.Config{}, func(t *testing.T, s *cluster) {
		var wg sync.WaitGroup
		for range 1000 {
			wg.Go(func() {
				if a, err := s.agentRead(t.Context(), "a", blocking(time.Minute)); value(a) != "2" || a.Result.Index() != 11 || !a.KnownLeader {
					t.Errorf("woken with %q at %d, %v", value(a), a.Result.Index(), err)
				}
			})
		}
		synctest.Wait()
		if n := s.link.streams.Load(); n != 1 {
			t.Errorf("%d streams", n)
		}
		started := time.Now()
		s.put(t, "a", "2")
		wg.Wait()
		checkElapsed(t, started, 0, 0)
		if n := s.link.bodies.Load(); n != 2 {
			t.Errorf("%d responses with a body", n)
		}
	})
}

func TestRemoteWaitEnds(t *testing.T) {
	withCluster(t, view.Config{}, func(t *testing.T, s *cluster) {
		started := time.Now()
		a, err := s.agentRead(t.Context(), "a", blocking(16*time.Second))
		if err != nil || value(a) != "1" || a.Result.Index() != 10 {
			t.Errorf("%q at %d, %v", value(a), a.Result.Index(), err)
		}
		checkElapsed(t, started, 16*time.Second, 17*time.Second)

		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if _, err := s.agentRead(ctx, "a", blocking(time.Minute)); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("canceled caller: %v", err)
		}

		later(6*time.Second, s.link.disconnect)
		if a, err = s.agentRead(t.Context(), "a", blocking(10*time.Second)); err != nil || a.LastContact < 3*time.Second {
			t.Errorf("without a server at the end: %v, last contact %v", err, a.LastContact)
		}
	})
}

// A short outage does not end a blocking query, which then returns the change that it missed.
func TestBlockingQuerySurvivesShortOutage(t *testing.T) {
	withCluster(t, view.Config{}, func(t *testing.T, s *cluster) {
		started := time.Now()
		later(10*time.Second, s.link.disconnect)
		later(12*time.Second, func() { s.put(t, "a", "2") })
		later(15*time.Second, func() { s.link.reconnect(1) })
		a, err := s.agentRead(t.Context(), "a", blocking(time.Minute))
		if value(a) != "2" || a.Result.Index() != 11 {
			t.Errorf("%q at %d, %v", value(a), a.Result.Index(), err)
		}
		checkElapsed(t, started, 15*time.Second, 18*time.Second)
	})
}

func TestBlockingQueryFailsAfterHoldTimeout(t *testing.T) {
	withCluster(t, view.Config{HoldTimeout: 5 * time.Second}, func(t *testing.T, s *cluster) {
		started := time.Now()
		later(10*time.Second, s.link.disconnect)
		if a, err := s.agentRead(t.Context(), "a", blocking(time.Minute)); !errors.Is(err, errDisconnected) {
			t.Errorf("%q, %v", value(a), err)
		}
		checkElapsed(t, started, 15*time.Second, 15*time.Second)
		s.link.reconnect(0)
		if a, err := s.agentRead(t.Context(), "a", blocking(time.Second)); value(a) != "1" {
			t.Errorf("after the outage: %v", err)
		}
	})
}

// leaderless is a log whose leader may be lost.
type leaderless struct {
	*state.Local
	lost func() time.Duration // time since the leader was lost; 0 if there is one
}

func (l *leaderless) ReadBarrier(_ context.Context, opts state.ReadOptions) (state.ReadMeta, error) {
	if lost := l.lost(); lost > 0 {
		if opts.Consistency == state.Stale && (opts.MaxStale == 0 || lost <= opts.MaxStale) {
			return state.ReadMeta{LastContact: lost}, nil
		}
		return state.ReadMeta{}, state.ErrNoLeader
	}
	return state.ReadMeta{KnownLeader: true}, nil
}

func TestIdleStreamsShareOneLeaderCheck(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newCluster(t, view.Config{})
		defer s.stop()
		var checks, lost atomic.Int64
		s.views.Log = &leaderless{s.log, func() time.Duration {
			checks.Add(1)
			return time.Duration(lost.Load())
		}}
		const streams = 50
		for range 2 { // the checks must resume after they have failed
			lost.Store(0)
			time.Sleep(10 * time.Second)
			for n := range streams {
				s.agentRead(t.Context(), fmt.Sprint(n), cached)
			}
			synctest.Wait()
			checks.Store(0)
			time.Sleep(30 * time.Second)
			if open, n := s.link.streams.Load(), checks.Load(); open != streams || n > 7 {
				t.Errorf("%d streams made %d leader checks in 30 s", open, n)
			}
			lost.Store(int64(time.Minute))
			time.Sleep(5 * time.Second)
			synctest.Wait()
			if open := s.link.streams.Load(); open != 0 {
				t.Errorf("%d streams are open without a leader", open)
			}
		}
	})
}

// A server without a leader ends its streams after a while, but still serves stale reads.
func TestServerLosesLeader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newCluster(t, view.Config{})
		defer s.stop()
		s.put(t, "a", "1")
		var since time.Time
		var mu sync.Mutex
		s.views.Log = &leaderless{s.log, func() time.Duration {
			mu.Lock()
			defer mu.Unlock()
			if since.IsZero() {
				return 0
			}
			return time.Since(since)
		}}
		lose := func(at time.Time) {
			mu.Lock()
			defer mu.Unlock()
			since = at
		}
		s.agentRead(t.Context(), "a", cached)
		lose(time.Now())
		time.Sleep(30 * time.Second)
		if n := s.link.streams.Load(); n != 0 {
			t.Errorf("%d streams", n)
		}
		if a, err := s.agentRead(t.Context(), "a", cached); value(a) != "1" || a.LastContact < 20*time.Second || a.KnownLeader {
			t.Errorf("%q, %v, last contact %v", value(a), err, a.LastContact)
		}
		started := time.Now()
		if a, err := s.agentRead(t.Context(), "a", blocking(time.Minute)); rpc.CodeOf(err) != rpc.NoLeader {
			t.Errorf("default: %q, %v", value(a), err)
		}
		patient := blocking(time.Minute)
		patient.Consistency = state.Stale
		if a, err := s.agentRead(t.Context(), "a", patient); value(a) != "1" || a.KnownLeader {
			t.Errorf("stale: %q, %v", value(a), err)
		}
		checkElapsed(t, started, time.Minute, 66*time.Second)
		lose(time.Time{})
		time.Sleep(5 * time.Second)
		if a, err := s.agentRead(t.Context(), "a", cached); value(a) != "1" || a.LastContact != 0 || !a.KnownLeader {
			t.Errorf("%q, %v, last contact %v", value(a), err, a.LastContact)
		}
	})
}

// holdingLog has no leader, and holds a read that needs one before failing it.
type holdingLog struct {
	*leaderless
	hold time.Duration
}

func (l *holdingLog) ReadBarrier(ctx context.Context, opts state.ReadOptions) (state.ReadMeta, error) {
	meta, err := l.leaderless.ReadBarrier(ctx, opts)
	if err != nil {
		time.Sleep(l.hold)
	}
	return meta, err
}

// A stale cached read does not wait for a server that waits for a leader, even if nothing is cached yet.
func TestFirstStaleReadWithoutALeader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newCluster(t, view.Config{})
		defer s.stop()
		s.put(t, "a", "1")
		s.views.Log = &holdingLog{&leaderless{s.log, func() time.Duration { return time.Minute }}, 7 * time.Second}
		stale := cached
		stale.Consistency = state.Stale
		for range 30 {
			started := time.Now()
			if a, err := s.agentRead(t.Context(), "a", stale); value(a) != "1" || a.KnownLeader {
				t.Fatalf("%q, %v", value(a), err)
			}
			checkElapsed(t, started, 0, time.Second)
			time.Sleep(time.Second)
		}
	})
}

// Concurrent cached reads share one stream and need no fetch.
func TestCached(t *testing.T) {
	withCluster(t, view.Config{}, func(t *testing.T, s *cluster) {
		s.link.latency = time.Second
		var wg sync.WaitGroup
		for range 100 {
			wg.Go(func() {
				if a, err := s.agentRead(t.Context(), "a", cached); value(a) != "1" || !a.Result.Fresh() {
					t.Errorf("%q, %v", value(a), err)
				}
			})
		}
		wg.Wait()
		started := time.Now()
		old, _ := s.agentRead(t.Context(), "a", cached)
		checkElapsed(t, started, 0, 0)
		s.put(t, "a", "2")
		time.Sleep(time.Second)
		synctest.Wait()
		if a, err := s.agentRead(t.Context(), "a", cached); value(a) != "2" || !a.Result.Fresh() || old.Result.Fresh() {
			t.Errorf("%q, %v, fresh %v, before %v", value(a), err, a.Result.Fresh(), old.Result.Fresh())
		}
		if fetches, subscribes := s.link.fetches.Load(), s.link.subscribes.Load(); fetches != 0 || subscribes != 1 {
			t.Errorf("%d fetches, %d subscribes", fetches, subscribes)
		}
		later(10*time.Second, func() { s.put(t, "a", "3") })
		if a, err := s.agentRead(t.Context(), "a", view.Options{Cached: true, MinIndex: 11}); value(a) != "3" || s.link.fetches.Load() != 0 {
			t.Errorf("blocking: %q, %v, %d fetches", value(a), err, s.link.fetches.Load())
		}
	})
}

// During an outage, cached reads return the last result for as long as MaxStale allows.
func TestCachedReadDuringOutage(t *testing.T) {
	withCluster(t, view.Config{}, func(t *testing.T, s *cluster) {
		held, _ := s.agentRead(t.Context(), "a", cached)
		time.Sleep(time.Minute)
		s.link.disconnect()
		synctest.Wait()
		s.put(t, "a", "2")
		for range 100 {
			time.Sleep(time.Minute)
			a, err := s.agentRead(t.Context(), "a", cached)
			if value(a) != "1" || !a.Result.Fresh() || a.Result != held.Result {
				t.Fatalf("%q, %v, fresh %v", value(a), err, a.Result.Fresh())
			}
		}
		started := time.Now()
		limited := cached
		limited.MaxStale = 101 * time.Minute
		if a, err := s.agentRead(t.Context(), "a", limited); err != nil || a.LastContact.Round(time.Second) != 100*time.Minute {
			t.Errorf("last contact %v, %v", a.LastContact, err)
		}
		limited.MaxStale = 99 * time.Minute
		if a, err := s.agentRead(t.Context(), "a", limited); !errors.Is(err, errDisconnected) {
			t.Errorf("too old: %q, %v", value(a), err)
		}
		if _, err := s.agentRead(t.Context(), "new", cached); !errors.Is(err, errDisconnected) {
			t.Errorf("uncached key: %v", err)
		}
		checkElapsed(t, started, 0, 0)
		s.link.reconnect(1)
		time.Sleep(5 * time.Second)
		if a, err := s.agentRead(t.Context(), "a", cached); value(a) != "2" || a.LastContact != 0 || held.Result.Fresh() {
			t.Errorf("afterwards: %q, %v, last contact %v", value(a), err, a.LastContact)
		}
	})
}

// The result of a plain read serves cached reads during an outage.
func TestCachedAfterPlainRead(t *testing.T) {
	withCluster(t, view.Config{}, func(t *testing.T, s *cluster) {
		s.agentRead(t.Context(), "a", view.Options{})
		s.link.disconnect()
		time.Sleep(time.Minute)
		if a, err := s.agentRead(t.Context(), "a", cached); value(a) != "1" || a.LastContact.Round(time.Second) != time.Minute {
			t.Errorf("%q, %v, last contact %v", value(a), err, a.LastContact)
		}
	})
}

// A result that the servers have denied is not served during an outage.
func TestCachedReadAfterDenial(t *testing.T) {
	withCluster(t, view.Config{}, func(t *testing.T, s *cluster) {
		var revoked atomic.Bool
		s.views.Resolve = func(context.Context, string) (acl.Authorizer, error) {
			if revoked.Load() {
				return nil, acl.ErrNotFound
			}
			return acl.AllowAll(), nil
		}
		s.agentRead(t.Context(), "a", view.Options{})
		s.agentRead(t.Context(), "b", cached)
		revoked.Store(true)
		for _, key := range []string{"a", "b"} {
			if _, err := s.agentRead(t.Context(), key, view.Options{}); rpc.CodeOf(err) != rpc.PermissionDenied {
				t.Errorf("%s, revoked: %v", key, err)
			}
		}
		s.link.disconnect()
		time.Sleep(time.Minute)
		for _, key := range []string{"a", "b"} {
			if a, err := s.agentRead(t.Context(), key, cached); err == nil {
				t.Errorf("%s, during the outage: %q", key, value(a))
			}
		}
		revoked.Store(false)
		s.link.reconnect(0)
		time.Sleep(5 * time.Second)
		if a, err := s.agentRead(t.Context(), "a", cached); value(a) != "1" {
			t.Errorf("token restored: %q, %v", value(a), err)
		}
	})
}

// A cached result is not served after its token expires, even if no server can report that.
func TestCachedReadAfterTokenExpiry(t *testing.T) {
	withCluster(t, view.Config{}, func(t *testing.T, s *cluster) {
		tokens := &aclstore.RemoteResolver{TTL: time.Minute, Context: t.Context(), Fetch: func(context.Context, string) (*aclstore.Resolution, error) {
			return &aclstore.Resolution{Policies: []*aclstore.Policy{{Rules: `key "a" { policy = "read" }`}}, Left: time.Hour}, nil
		}}
		s.views.Resolve = tokens.Resolve
		s.agentRead(t.Context(), "a", cached)
		s.link.disconnect()
		time.Sleep(59 * time.Minute)
		if a, err := s.agentRead(t.Context(), "a", cached); value(a) != "1" {
			t.Errorf("before token expiry: %q, %v", value(a), err)
		}
		time.Sleep(2 * time.Minute)
		if a, err := s.agentRead(t.Context(), "a", cached); !errors.Is(err, errDisconnected) {
			t.Errorf("after token expiry: %q, %v", value(a), err)
		}
	})
}

func TestIdleStreamEnds(t *testing.T) {
	withCluster(t, view.Config{IdleTimeout: time.Minute}, func(t *testing.T, s *cluster) {
		s.agentRead(t.Context(), "a", cached)
		for range 10 {
			time.Sleep(50 * time.Second)
			s.agentRead(t.Context(), "a", cached)
		}
		s.agentRead(t.Context(), "a", view.Options{MinIndex: 10, Wait: 10 * time.Minute})
		if n := s.link.subscribes.Load(); n != 1 || s.link.streams.Load() != 1 {
			t.Errorf("%d streams, subscribed %d times", s.link.streams.Load(), n)
		}
		time.Sleep(2*time.Minute + time.Second)
		if n := s.link.streams.Load(); n != 0 {
			t.Errorf("%d idle streams remain", n)
		}
		s.put(t, "a", "2")
		if a, err := s.agentRead(t.Context(), "a", cached); value(a) != "2" {
			t.Errorf("%q, %v", value(a), err)
		}
	})
}

// Keys that are read once do not displace the subscriptions of keys that are read repeatedly.
func TestOneOffKeysDoNotDisplaceSubscriptions(t *testing.T) {
	withCluster(t, view.Config{MaxIdleStreams: 50}, func(t *testing.T, s *cluster) {
		for i := range 1000 {
			for _, name := range []string{"a", fmt.Sprint("made-up-", i)} {
				if _, err := s.agentRead(t.Context(), name, cached); err != nil {
					t.Fatal(err)
				}
			}
			time.Sleep(100 * time.Millisecond)
		}
		synctest.Wait()
		if n := s.link.streams.Load(); n > 50 {
			t.Errorf("%d streams", n)
		}
		s.link.disconnect()
		for name, want := range map[string]string{"a": "1", "made-up-5": ""} {
			if a, err := s.agentRead(t.Context(), name, cached); value(a) != want {
				t.Errorf("%s: %q, %v", name, value(a), err)
			}
		}
		s.link.reconnect(0)
		if a, err := s.agentRead(t.Context(), "new", cached); err != nil || !a.Result.Fresh() {
			t.Errorf("%v, fresh %v", err, a.Result.Fresh())
		}
	})
}

// A denial reaches all waiters and later cached reads.
func TestDenialEndsSubscription(t *testing.T) {
	withCluster(t, view.Config{}, func(t *testing.T, s *cluster) {
		refused := rpc.Errorf(rpc.PermissionDenied, "refused")
		var mu sync.Mutex
		refuse := false
		query := rpc.Query[kv.Get, string]{Name: "Test.Refuse"}
		view.Handle(s.views, query, func(tx *state.Tx, _ acl.Authorizer, q *kv.Get) (string, uint64, error) {
			kv.Entries.Get(tx, q.Key)
			mu.Lock()
			defer mu.Unlock()
			if refuse {
				return "", 0, refused
			}
			return "secret", 5, nil
		})
		view.Handle(s.agent, query, nil)
		read := func(opts view.Options) error {
			_, err := view.Read(t.Context(), s.agent, query, &opts, kv.Get{Key: "a"})
			return err
		}
		var wg sync.WaitGroup
		for _, opts := range []view.Options{{MinIndex: 5}, {MinIndex: 5, Cached: true}} {
			wg.Go(func() {
				if err := read(opts); rpc.CodeOf(err) != rpc.PermissionDenied {
					t.Errorf("got %v", err)
				}
			})
		}
		synctest.Wait()
		mu.Lock()
		refuse = true
		mu.Unlock()
		s.put(t, "a", "2")
		wg.Wait()
		if err := read(cached); rpc.CodeOf(err) != rpc.PermissionDenied {
			t.Errorf("cached read after the denial: %v", err)
		}
		mu.Lock()
		refuse = false
		mu.Unlock()
		if err := read(cached); err != nil {
			t.Errorf("after access was restored: %v", err)
		}
	})
}

func TestRemoteRestore(t *testing.T) {
	withCluster(t, view.Config{}, func(t *testing.T, s *cluster) {
		var old bytes.Buffer
		s.log.DB().Snapshot().WriteTo(&old)
		s.put(t, "a", "2")
		later(time.Second, func() { s.restore(t, old.Bytes(), 12) })
		started := time.Now()
		a, err := s.agentRead(t.Context(), "a", view.Options{MinIndex: 11})
		if value(a) != "1" || a.Result.Index() != 12 {
			t.Errorf("%q at %d, %v", value(a), a.Result.Index(), err)
		}
		checkElapsed(t, started, time.Second, time.Second)
	})
}

// A slow subscriber gets the newest result and skips those in between.
func TestStreamCoalescesChanges(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := start(t, view.Config{})
		defer b.views.Stop()
		b.put(t, "a", "0")
		ctx, cancel := context.WithCancel(t.Context())
		args := must(rpc.Append(nil, &kv.Get{Key: "a"}))
		first := must(b.views.Answer(ctx, rpc.Header{}, &view.Request{Query: kv.GetQuery.Name, Args: args}))
		var got []uint64
		var bodies int
		done := make(chan error)
		go func() {
			done <- b.views.Stream(ctx, rpc.Header{}, &view.Request{Query: kv.GetQuery.Name, Args: args, CachedVersion: first.Version}, func(p *view.Response) error {
				got = append(got, p.Index)
				if !p.Unchanged {
					bodies++
				}
				time.Sleep(time.Second)
				return nil
			})
		}()
		synctest.Wait()
		for i := range 100 {
			b.put(t, "a", fmt.Sprint(i))
		}
		time.Sleep(time.Minute)
		cancel()
		if err := <-done; !errors.Is(err, context.Canceled) {
			t.Error(err)
		}
		if len(got) != 2 || got[0] != 10 || got[1] != 110 || bodies != 1 {
			t.Errorf("sent %v, %d with a body", got, bodies)
		}
	})
}

func TestServerRejectsInvalidRequests(t *testing.T) {
	b := start(t, view.Config{})
	defer b.views.Stop()
	for name, q := range map[string]*view.Request{"unknown": {Query: "Test.None"}, "malformed": {Query: kv.GetQuery.Name, Args: []byte{0xc1}}} {
		_, err := b.views.Answer(t.Context(), rpc.Header{}, q)
		if code := rpc.CodeOf(err); code != rpc.NotImplemented && code != rpc.Invalid {
			t.Errorf("%s: %v", name, err)
		}
		if err2 := b.views.Stream(t.Context(), rpc.Header{}, q, nil); rpc.CodeOf(err2) != rpc.CodeOf(err) {
			t.Errorf("%s: %v", name, err2)
		}
	}
}

// Under random disconnects, a loop of blocking queries sees rising indexes, no older value, and finally the last write.
func TestBlockingQueriesAreMonotonic(t *testing.T) {
	for seed := range uint64(30) {
		withCluster(t, view.Config{IdleTimeout: 10 * time.Second}, func(t *testing.T, s *cluster) {
			rnd := rand.New(rand.NewPCG(seed, 3))
			s.link.latency = time.Duration(rnd.IntN(20)) * time.Millisecond
			ctx, cancel := context.WithCancel(t.Context())
			defer cancel()
			var wg sync.WaitGroup
			for i := range 6 {
				opts := []view.Options{{}, stale, cached}[i%3]
				wg.Go(func() { readUntilLast(ctx, t, s, opts) })
			}
			disconnected := false
			for i := range 300 {
				s.put(t, "a", fmt.Sprintf("1%06d", i))
				time.Sleep(time.Duration(rnd.IntN(200)) * time.Millisecond)
				switch n := rnd.IntN(20); {
				case n < 3 && !disconnected:
					s.link.disconnect()
					disconnected = true
				case n < 6 && disconnected:
					s.link.reconnect(rnd.IntN(2))
					disconnected = false
				case n == 6 && !disconnected:
					s.link.switchTo(rnd.IntN(2))
				}
			}
			if disconnected {
				s.link.reconnect(0)
			}
			time.Sleep(10 * time.Second)
			s.put(t, "a", "last")
			wg.Wait()
		})
	}
}

// readUntilLast runs blocking queries until it sees the value "last".
func readUntilLast(ctx context.Context, t *testing.T, s *cluster, opts view.Options) {
	seen := ""
	for seen != "last" {
		a, err := s.agentRead(ctx, "a", opts)
		if err != nil {
			if !errors.Is(err, errDisconnected) {
				t.Errorf("read failed: %v", err)
				return
			}
			time.Sleep(time.Second)
			continue
		}
		if a.Result.Index() < opts.MinIndex || value(a) < seen {
			t.Errorf("goes back from %q at %d to %q at %d", seen, opts.MinIndex, value(a), a.Result.Index())
			return
		}
		if a.Result.Index() == opts.MinIndex && value(a) != seen {
			t.Errorf("at %d is %q, and was %q", opts.MinIndex, value(a), seen)
		}
		seen, opts.MinIndex = value(a), a.Result.Index()
	}
}

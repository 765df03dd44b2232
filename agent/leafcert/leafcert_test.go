package leafcert

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"lictor/internal/acl"
	"lictor/internal/foundation/problem"
	"lictor/internal/mesh/ca"
	"lictor/internal/rpc"
	"lictor/internal/state"
	"lictor/internal/test/kit/testca"
	"lictor/internal/view"
)

const cluster = "11111111-2222-3333-4444-555555555555"

// fakeServers signs certificates in process.
type fakeServers struct {
	*ca.Signer
	calls atomic.Int64
	fail  atomic.Pointer[error] // if set, returned by every call
	ahead atomic.Int64          // the offset of the dates that it reports
	terms atomic.Int64          // counts the reads of the terms
}

func (s *fakeServers) Call(ctx context.Context, _ rpc.Header, _ string, args, reply any) error {
	s.calls.Add(1)
	if err := s.fail.Load(); err != nil {
		return *err
	}
	l, err := s.SignLeaf(ctx, acl.AllowAll(), args.(*ca.LeafRequest))
	if d := time.Duration(s.ahead.Load()); err == nil {
		l.ValidAfter, l.ValidBefore = l.ValidAfter.Add(d), l.ValidBefore.Add(d)
	}
	*reply.(**ca.Leaf) = l
	return err
}

func newCache(t *testing.T) (*Cache, *fakeServers) {
	t.Helper()
	log, err := state.NewLocal(1, ca.Tables()...)
	if err != nil {
		t.Fatal(err)
	}
	if err := testca.Ensure(t.Context(), log, cluster, time.Now()); err != nil {
		t.Fatal(err)
	}
	s := &fakeServers{Signer: ca.NewSigner(&ca.Service{Log: log, Enabled: true}, true, "dc1")}
	views := view.New(view.Config{Log: log, Datacenter: "dc1", Resolve: func(_ context.Context, token string) (acl.Authorizer, error) {
		s.terms.Add(1)
		if token == "unauthorized" {
			return acl.DenyAll(), nil
		}
		return acl.AllowAll(), nil
	}})
	view.Handle(views, ca.TermsQuery, s.Terms)
	t.Cleanup(views.Stop)
	return New(Config{Caller: s, Views: views, Log: slog.New(slog.DiscardHandler)}), s
}

func (k *Cache) mustLeaf(t *testing.T, service string, index uint64) *ca.Leaf {
	t.Helper()
	l, err := k.Leaf(t.Context(), &view.Options{MinIndex: index}, service)
	if err != nil {
		t.Fatal(err)
	}
	return l
}

// Concurrent callers share one certificate. A blocking query gets a new one before expiry, and soon after a root rotation.
func TestRenewal(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		k, s := newCache(t)
		var all sync.WaitGroup
		for range 20 {
			all.Go(func() { k.mustLeaf(t, "web", 0) })
		}
		all.Wait()
		first := k.mustLeaf(t, "web", 0)
		if n := s.calls.Load(); n != 1 || first.PrivateKeyPEM == "" {
			t.Errorf("signed %d certificates: %+v", n, first)
		}
		if _, err := k.Leaf(t.Context(), &view.Options{Header: rpc.Header{Token: "unauthorized"}}, "web"); rpc.CodeOf(err) != rpc.PermissionDenied {
			t.Errorf("an unauthorized token gets %v", err)
		}
		begin := time.Now()
		next := k.mustLeaf(t, "web", first.ModifyIndex)
		for next == first {
			if waited := time.Since(begin); waited < 5*time.Minute || waited > 48*time.Hour+20*time.Minute {
				t.Fatalf("blocking query returned the old certificate after %s", waited)
			}
			next = k.mustLeaf(t, "web", first.ModifyIndex)
		}
		if after := time.Since(begin); after < 36*time.Hour || next.ModifyIndex <= first.ModifyIndex || next.PrivateKeyPEM == first.PrivateKeyPEM {
			t.Errorf("after %s: %+v", after, next)
		}

		root, err := ca.Generate(cluster, time.Now())
		if err != nil {
			t.Fatal(err)
		}
		config, _ := json.Marshal(map[string]string{"PrivateKey": root.Authority.PrivateKey, "RootCert": root.Root.RootCert})
		begin = time.Now()
		time.AfterFunc(time.Second, func() {
			if _, err := s.SetSettings(t.Context(), acl.AllowAll(), &ca.Change{Provider: "consul", Config: string(config)}); err != nil {
				t.Error(err)
			}
		})
		last := k.mustLeaf(t, "web", next.ModifyIndex)
		if after := time.Since(begin); after > 40*time.Second || last.Root != root.Root.ID {
			t.Errorf("after %s it is signed under %s, not %s", after, last.Root, root.Root.ID)
		}
	})
}

// A certificate is served until it expires, even if renewal fails.
func TestServersUnreachable(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		k, s := newCache(t)
		k.Problems = problem.NewTracker(slog.New(slog.DiscardHandler), problem.Kinds())
		errDown := errors.New("no servers")
		first := k.mustLeaf(t, "web", 0)
		s.fail.Store(&errDown)
		time.Sleep(71 * time.Hour)
		before := s.calls.Load()
		for range 100 {
			if k.mustLeaf(t, "web", 0) != first {
				t.Error("got a different certificate")
			}
		}
		if n := s.calls.Load() - before; n != 1 {
			t.Errorf("%d signing requests, want 1", n)
		}
		if got := k.Problems.LastError(problem.LeafRenewalFailed); got != errDown.Error() {
			t.Errorf("the problem is %q", got)
		}
		time.Sleep(2 * time.Hour)
		if _, err := k.Leaf(t.Context(), &view.Options{}, "web"); !errors.Is(err, errDown) {
			t.Errorf("after expiry: %v", err)
		}
		busy := rpc.Errorf(rpc.Limited, "too many")
		s.fail.Store(&busy)
		time.AfterFunc(5*time.Second, func() { s.fail.Store(nil) })
		if k.mustLeaf(t, "web", 0) == first {
			t.Error("the expired certificate was not replaced")
		}
	})
}

// Requests for arbitrary service names cannot grow the cache beyond its limit.
func TestEviction(t *testing.T) {
	k, _ := newCache(t)
	for i := range maxEntries + 100 {
		k.entryFor(rpc.Header{}, fmt.Sprint(i))
	}
	if len(k.entries) != maxEntries || k.entries[cacheKey{"", "0"}] != nil || k.entries[cacheKey{"", fmt.Sprint(maxEntries + 99)}] == nil {
		t.Errorf("%d entries are cached", len(k.entries))
	}
}

func TestTrustDomainChange(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		k, s := newCache(t)
		first := k.mustLeaf(t, "web", 0)
		k.mustLeaf(t, "db", 0)
		next, err := ca.Generate("99999999-2222-3333-4444-555555555555", time.Now())
		if err != nil {
			t.Fatal(err)
		}
		old := ca.RootTable.Get(s.Log.DB().Read(), state.Key(first.Root))
		if _, err := s.Log.Apply(t.Context(), &ca.SetIssuer{Replaces: old.SigningKeyID, Root: next.Root, Key: next.Authority.PrivateKey}); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Second)
		if k.mustLeaf(t, "db", 0).Root != next.Root.ID {
			t.Error("the certificate was not renewed at once")
		}
		failure := context.DeadlineExceeded
		s.fail.Store(&failure)
		if k.mustLeaf(t, "web", 0) != first {
			t.Error("a failed renewal must return the valid certificate")
		}
	})
}

// A certificate under a removed root is not served, even if it cannot be replaced.
func TestRemovedRoot(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		k, s := newCache(t)
		first := k.mustLeaf(t, "web", 0)
		if _, err := s.SetSettings(t.Context(), acl.AllowAll(), &ca.Change{Provider: "consul", Config: `{"PrivateKeyBits": 384}`}); err != nil {
			t.Fatal(err)
		}
		if _, err := s.Log.Apply(t.Context(), &ca.RemoveRoots{IDs: []string{first.Root}}); err != nil {
			t.Fatal(err)
		}
		synctest.Wait()
		down := errors.New("down")
		s.fail.Store(&down)
		if _, err := k.Leaf(t.Context(), &view.Options{}, "web"); !errors.Is(err, down) {
			t.Errorf("while signing fails: %v", err)
		}
		s.fail.Store(nil)
		if next := k.mustLeaf(t, "web", 0); next.Root == first.Root {
			t.Error("got the certificate under the removed root")
		}
	})
}

// A blocking query replaces a certificate that is not valid yet, has expired, or expires while the query waits.
func TestMisdatedCertificateIsReplaced(t *testing.T) {
	for _, ahead := range []time.Duration{9 * time.Hour, -120 * time.Hour, -72*time.Hour + 10*time.Second} {
		synctest.Test(t, func(t *testing.T) {
			k, s := newCache(t)
			s.ahead.Store(int64(ahead))
			first, begin := k.mustLeaf(t, "web", 0), time.Now()
			s.ahead.Store(0)
			if next := k.mustLeaf(t, "web", first.ModifyIndex); next == first || time.Since(begin) > 2*time.Minute {
				t.Errorf("with an offset of %s, after %s, the certificate ends at %s", ahead, time.Since(begin), next.ValidBefore)
			}
		})
	}
}

func TestValidCertificateOutranksMisdatedOne(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		k, s := newCache(t)
		first := k.mustLeaf(t, "web", 0)
		s.ahead.Store(int64(9 * time.Hour))
		time.Sleep(50 * time.Hour)
		for end := time.Now().Add(time.Hour); time.Now().Before(end); {
			if k.mustLeaf(t, "web", first.ModifyIndex) != first {
				t.Fatal("the valid certificate was replaced")
			}
		}
		if n := s.calls.Load(); n < 8 || n > 20 {
			t.Errorf("%d signing requests in an hour", n)
		}
		s.ahead.Store(0)
		if time.Sleep(10 * time.Minute); k.mustLeaf(t, "web", 0) == first {
			t.Error("the certificate was not renewed after the correction")
		}
	})
}

// On a client agent, each read would be an RPC.
func TestWatchingTheClockReadsNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		k, s := newCache(t)
		first := k.mustLeaf(t, "web", 0)
		before := s.terms.Load()
		if k.mustLeaf(t, "web", first.ModifyIndex); s.terms.Load()-before > 2 {
			t.Errorf("a blocking query read the terms %d times", s.terms.Load()-before)
		}
	})
}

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
	"lictor/internal/mesh/ca"
	"lictor/internal/rpc"
	"lictor/internal/state"
	"lictor/internal/view"
)

const cluster = "11111111-2222-3333-4444-555555555555"

// servers sign for a Keeper. They are those of its own agent.
type servers struct {
	*ca.Signer
	asked atomic.Int64
	fail  atomic.Pointer[error] // what they answer instead
}

func (s *servers) Call(ctx context.Context, _ rpc.Header, _ string, args, reply any) error {
	s.asked.Add(1)
	if err := s.fail.Load(); err != nil {
		return *err
	}
	l, err := s.SignLeaf(ctx, acl.AllowAll(), args.(*ca.LeafRequest))
	*reply.(**ca.Leaf) = l
	return err
}

func newKeeper(t *testing.T) (*Keeper, *servers) {
	t.Helper()
	log, err := state.NewLocal(1, ca.Tables()...)
	if err != nil {
		t.Fatal(err)
	}
	if err := ca.Ensure(t.Context(), log, cluster, time.Now()); err != nil {
		t.Fatal(err)
	}
	s := &servers{Signer: ca.NewSigner(&ca.Service{Log: log, Enabled: true}, true, "dc1")}
	views := view.New(view.Config{Log: log, Datacenter: "dc1", Resolve: func(_ context.Context, token string) (acl.Authorizer, error) {
		if token == "stranger" {
			return acl.DenyAll(), nil
		}
		return acl.AllowAll(), nil
	}})
	view.Handle(views, ca.TermsQuery, s.Terms)
	t.Cleanup(views.Stop)
	return New(Config{Caller: s, Views: views, Log: slog.New(slog.DiscardHandler)}), s
}

func (k *Keeper) ask(t *testing.T, service string, index uint64) *ca.Leaf {
	t.Helper()
	l, err := k.Leaf(t.Context(), &view.Options{MinIndex: index}, service)
	if err != nil {
		t.Fatal(err)
	}
	return l
}

// All share one certificate. Who waits for the next one gets it in good time, and soon after the root has changed.
func TestRenewal(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		k, s := newKeeper(t)
		var all sync.WaitGroup
		for range 20 {
			all.Go(func() { k.ask(t, "web", 0) })
		}
		all.Wait()
		first := k.ask(t, "web", 0)
		if n := s.asked.Load(); n != 1 || first.PrivateKeyPEM == "" {
			t.Errorf("asked for %d certificates: %+v", n, first)
		}
		if _, err := k.Leaf(t.Context(), &view.Options{Header: rpc.Header{Token: "stranger"}}, "web"); rpc.CodeOf(err) != rpc.PermissionDenied {
			t.Errorf("a stranger gets %v", err)
		}
		begin := time.Now()
		next := k.ask(t, "web", first.ModifyIndex)
		for next == first {
			if waited := time.Since(begin); waited < 5*time.Minute || waited > 48*time.Hour+20*time.Minute {
				t.Fatalf("nothing new after %s", waited)
			}
			next = k.ask(t, "web", first.ModifyIndex)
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
		last := k.ask(t, "web", next.ModifyIndex)
		if after := time.Since(begin); after > 40*time.Second || last.Root != root.Root.ID {
			t.Errorf("after %s it is signed under %s, not %s", after, last.Root, root.Root.ID)
		}
	})
}

// A certificate is good until its end, whether it can be renewed or not.
func TestServersAway(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		k, s := newKeeper(t)
		away := errors.New("no servers")
		first := k.ask(t, "web", 0)
		s.fail.Store(&away)
		time.Sleep(71 * time.Hour)
		before := s.asked.Load()
		for range 100 {
			if k.ask(t, "web", 0) != first {
				t.Error("it is another one")
			}
		}
		if n := s.asked.Load() - before; n != 1 {
			t.Errorf("asked %d times", n)
		}
		time.Sleep(2 * time.Hour)
		if _, err := k.Leaf(t.Context(), &view.Options{}, "web"); !errors.Is(err, away) {
			t.Errorf("after its end: %v", err)
		}
		busy := rpc.Errorf(rpc.Limited, "too many")
		s.fail.Store(&busy)
		time.AfterFunc(5*time.Second, func() { s.fail.Store(nil) })
		if k.ask(t, "web", 0) == first {
			t.Error("it is still the old one")
		}
	})
}

// Names that somebody makes up do not fill the memory.
func TestBound(t *testing.T) {
	k, _ := newKeeper(t)
	for i := range maxKept + 100 {
		k.find(rpc.Header{}, fmt.Sprint(i))
	}
	if len(k.kept) != maxKept || k.kept[name{"", "0"}] != nil || k.kept[name{"", fmt.Sprint(maxKept + 99)}] == nil {
		t.Errorf("%d are kept", len(k.kept))
	}
}

func TestTrustDomainChange(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		k, s := newKeeper(t)
		first := k.ask(t, "web", 0)
		k.ask(t, "db", 0)
		next, err := ca.Generate("99999999-2222-3333-4444-555555555555", time.Now())
		if err != nil {
			t.Fatal(err)
		}
		old := ca.RootTable.Get(s.Log.DB().Read(), state.Key(first.Root))
		if _, err := s.Log.Apply(t.Context(), &ca.SetIssuer{Replaces: old.SigningKeyID, Root: next.Root, Key: next.Authority.PrivateKey}); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Second)
		if k.ask(t, "db", 0).Root != next.Root.ID {
			t.Error("the certificate was not renewed at once")
		}
		failure := context.DeadlineExceeded
		s.fail.Store(&failure)
		if k.ask(t, "web", 0) != first {
			t.Error("a failed renewal must return the valid certificate")
		}
	})
}

package store

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"lictor/internal/acl"
	"lictor/internal/state"
)

func TestRemoteResolverIgnoresStaleResponses(t *testing.T) {
	grant := func(rules string, applied uint64) *Resolution {
		return &Resolution{AccessorID: someID, Policies: []*Policy{{ID: someID, Rules: rules, ModifyIndex: applied}}, Applied: applied}
	}
	const read, write = `key "a" { policy = "read" }`, `key "a" { policy = "write" }`
	steps := []struct {
		name     string
		response *Resolution // nil rejects the token
		leader   bool
		want     string
	}{
		{"first use", grant(write, 10), true, "write"},
		{"newer policy without a leader", grant(read, 20), false, "read"},
		{"older policy from a lagging server", grant(write, 10), false, "read"},
		{"rebuilt cluster", grant(write, 5), true, "write"},
		{"revoked", nil, true, "rejected"},
		{"restarted server", grant(write, 5), false, "rejected"},
		{"restarted server that sends no index", grant(write, 0), false, "rejected"},
		{"restored", grant(write, 30), true, "write"},
		{"outage after the restore", grant(write, 30), false, "write"},
	}
	synctest.Test(t, func(t *testing.T) {
		r := &RemoteResolver{TTL: time.Second, Down: acl.DownExtend, Context: t.Context()}
		for _, step := range steps {
			r.Fetch = func(context.Context, string) (*Resolution, error) {
				if step.response == nil {
					return nil, acl.ErrNotFound
				}
				return step.response, nil
			}
			r.Barrier = func(context.Context, string) error {
				if !step.leader {
					return state.ErrNoLeader
				}
				return nil
			}
			got := "read"
			switch az, err := r.Resolve(t.Context(), "secret"); {
			case errors.Is(err, acl.ErrNotFound):
				got = "rejected"
			case err != nil:
				got = err.Error()
			case az.Allow(acl.Key, "a", acl.Write):
				got = "write"
			}
			if got != step.want {
				t.Errorf("%s: got %s, want %s", step.name, got, step.want)
			}
			time.Sleep(time.Minute)
		}
	})
}

// Neither a resolution that is in flight nor a lagging server brings a rejected token back. A leader can.
func TestRejectedTokenNeedsBarrier(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		barrierErr := state.ErrNoLeader
		r := &RemoteResolver{TTL: time.Minute, Down: acl.DownExtend, Context: t.Context()}
		r.Barrier = func(context.Context, string) error { return barrierErr }
		r.Fetch = func(context.Context, string) (*Resolution, error) {
			time.Sleep(time.Second)
			return &Resolution{AccessorID: someID}, nil
		}
		inFlight := make(chan error)
		go func() {
			_, err := r.Resolve(t.Context(), "secret")
			inFlight <- err
		}()
		synctest.Wait()
		r.Reject("secret")
		if _, err := r.Resolve(t.Context(), "secret"); !errors.Is(err, acl.ErrNotFound) {
			t.Errorf("with a lagging server: got %v, want %v", err, acl.ErrNotFound)
		}
		<-inFlight
		if _, cached := r.Cached("secret"); cached {
			t.Error("the resolution in flight was cached")
		}
		barrierErr = nil
		if _, err := r.Resolve(t.Context(), "secret"); err != nil {
			t.Errorf("with a leader that accepts the token: %v", err)
		}
	})
}

func TestFullTokenCacheLosesOneEntry(t *testing.T) {
	var m map[int]bool
	for i := range maxCacheEntries + 10 {
		m = putBounded(m, i, true)
	}
	if len(m) != maxCacheEntries || !m[maxCacheEntries+9] {
		t.Errorf("%d entries, has the newest: %t", len(m), m[maxCacheEntries+9])
	}
}

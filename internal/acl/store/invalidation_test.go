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

// remoteResolver returns the resolver of a client agent whose server is the fixture.
func (h *fixture) remoteResolver(ttl time.Duration, downPolicy string) *RemoteResolver {
	return &RemoteResolver{TTL: ttl, Down: downPolicy, Context: h.Context(), Fetch: func(ctx context.Context, secret string) (*Resolution, error) {
		az, err := h.resolver.Resolve(secret)
		if err != nil {
			return nil, err
		}
		return h.Resolve(ctx, az, &struct{}{})
	}}
}

// requireValid fails unless az is valid or outdated as wanted, both for new requests and for blocking queries. It needs a synctest bubble.
func requireValid(t *testing.T, az acl.Authorizer, want bool) {
	t.Helper()
	ended, valid := acl.Ended(az), true
	synctest.Wait()
	select {
	case <-ended:
		valid = false
	default:
	}
	if fresh := acl.Fresh(az); fresh != want || valid != want {
		t.Fatalf("Fresh = %t, Ended is open = %t, want %t for both", fresh, valid, want)
	}
}

// Only the leader reaps tokens, so a server must not rely on the deletion to invalidate its cache.
func TestCachedTokenExpiresBeforeItIsReaped(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := newFixture(t)
		secret := h.token(Token{ExpirationTTL: time.Minute}).SecretID
		az := h.resolve(secret)
		time.Sleep(time.Minute - time.Nanosecond)
		requireValid(t, az, true)
		time.Sleep(time.Nanosecond)
		requireValid(t, az, false)
		if _, err := h.resolver.Resolve(secret); !errors.Is(err, acl.ErrNotFound) {
			t.Errorf("expired token: got %v, want ErrNotFound", err)
		}
	})
}

func TestRemoteTokenExpiresBeforeCacheTTL(t *testing.T) {
	for _, downPolicy := range []string{acl.DownExtend, acl.DownAsync} {
		t.Run(downPolicy, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				h := newFixture(t)
				r, secret := h.remoteResolver(time.Hour, downPolicy), h.token(Token{ExpirationTTL: time.Minute}).SecretID
				az, err := r.Resolve(t.Context(), secret)
				if err != nil {
					t.Fatal(err)
				}
				time.Sleep(time.Minute - time.Nanosecond)
				requireValid(t, az, true)
				time.Sleep(time.Nanosecond)
				requireValid(t, az, false)
				if _, err := r.Resolve(t.Context(), secret); !errors.Is(err, acl.ErrNotFound) {
					t.Errorf("expired token: got %v, want ErrNotFound", err)
				}
			})
		})
	}
}

// The down policy's result is cached for one TTL, but not beyond the token's expiration time.
func TestRemoteTokenExpiresDuringOutage(t *testing.T) {
	for _, downPolicy := range []string{acl.DownExtend, acl.DownAsync} {
		t.Run(downPolicy, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				h := newFixture(t)
				r, secret := h.remoteResolver(30*time.Second, downPolicy), h.token(Token{ExpirationTTL: time.Minute}).SecretID
				if _, err := r.Resolve(t.Context(), secret); err != nil {
					t.Fatal(err)
				}
				r.Fetch = func(context.Context, string) (*Resolution, error) { return nil, state.ErrNoLeader }
				time.Sleep(time.Minute - time.Second)
				if _, err := r.Resolve(t.Context(), secret); err != nil {
					t.Fatalf("unexpired token: %v", err)
				}
				time.Sleep(time.Second)
				if _, err := r.Resolve(t.Context(), secret); !errors.Is(err, state.ErrNoLeader) {
					t.Errorf("expired token: got %v, want ErrNoLeader", err)
				}
			})
		})
	}
}

// A removed permission stops working at once on a server and after one TTL on a client agent, also for blocking queries.
func TestCachedTokenLosesRemovedPermission(t *testing.T) {
	const ttl, policyID, roleID = 30 * time.Second, someID, "87654321-0000-4000-8000-000000000000"
	for name, change := range map[string]state.Command{
		"policy updated":             &SetPolicy{Policy{ID: policyID, Name: "p"}},
		"policy deleted":             &DeletePolicy{policyID},
		"policy deletion replicated": &ReplicatePolicies{Gone: []string{policyID}},
		"role updated":               &SetRole{Role{ID: roleID, Name: "r"}},
		"role deleted":               &DeleteRole{roleID},
		"role deletion replicated":   &ReplicateRoles{Gone: []string{roleID}},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				h := newFixture(t)
				apply := func(c state.Command) {
					if _, err := h.Log.Apply(t.Context(), c); err != nil {
						t.Fatal(err)
					}
				}
				apply(&SetPolicy{Policy{ID: policyID, Name: "p", Rules: `key "a" { policy = "read" }`}})
				apply(&SetRole{Role{ID: roleID, Name: "r", Grants: Grants{Policies: []Link{{ID: policyID}}}}})
				r, secret := h.remoteResolver(ttl, acl.DownExtend), h.token(Token{Grants: Grants{Roles: []Link{{ID: roleID}}}}).SecretID
				onServer := h.resolve(secret)
				onClient, err := r.Resolve(t.Context(), secret)
				if err != nil || !onServer.Allow(acl.Key, "a", acl.Read) || !onClient.Allow(acl.Key, "a", acl.Read) {
					t.Fatalf("the token has no access before the change; error: %v", err)
				}

				apply(change)
				requireValid(t, onServer, false)
				if h.resolve(secret).Allow(acl.Key, "a", acl.Read) {
					t.Error("the server still grants access")
				}
				time.Sleep(ttl)
				requireValid(t, onClient, false)
				if az, err := r.Resolve(t.Context(), secret); err != nil || az.Allow(acl.Key, "a", acl.Read) {
					t.Errorf("the client agent does not deny access after its TTL; error: %v", err)
				}
			})
		})
	}
}

func TestSlowResponseDoesNotExtendToken(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := newFixture(t)
		r, secret := h.remoteResolver(time.Hour, acl.DownExtend), h.token(Token{ExpirationTTL: time.Minute}).SecretID
		expiry, fetch := time.Now().Add(time.Minute), r.Fetch
		r.Fetch = func(ctx context.Context, secret string) (*Resolution, error) {
			defer time.Sleep(5 * time.Second)
			return fetch(ctx, secret)
		}
		az, err := r.Resolve(t.Context(), secret)
		if err != nil {
			t.Fatal(err)
		}
		requireValid(t, az, true)
		time.Sleep(time.Until(expiry))
		requireValid(t, az, false)
	})
}

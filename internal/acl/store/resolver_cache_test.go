package store

import (
	"testing"

	"lictor/internal/acl"
	"lictor/internal/test/kit/tier"
)

// Evicting a watched token makes its streams resolve it again, which fills the cache again.
func TestResolverRetainsWatchedTokens(t *testing.T) {
	tier.Slow(t)
	h := newFixture(t)
	unwatched := h.resolve(h.token(Token{}).SecretID)
	var secrets []string
	for range maxCacheEntries + 10 {
		secrets = append(secrets, h.token(Token{}).SecretID)
	}
	var watched []acl.Authorizer
	for _, secret := range secrets {
		az := h.resolve(secret)
		acl.Ended(az)
		watched = append(watched, az)
	}
	for i, az := range watched {
		if !acl.Fresh(az) {
			t.Fatalf("watched token %d was evicted", i)
		}
	}
	if unwatched.(*watchedToken).ctx.Err() == nil {
		t.Error("an unwatched token was not evicted from a full cache")
	}
}

package jwt

import (
	"context"
	"crypto"
	"fmt"
	"log/slog"
	"sync/atomic"
	"time"

	"golang.org/x/time/rate"

	"lictor/internal/foundation/ctxmutex"
)

const (
	refreshAfter = 10 * time.Minute
	// Anybody can cause a fetch by sending an unknown key ID, so fetches from one issuer are rate limited.
	fetchInterval = time.Second
	fetchBurst    = 5
)

// A keySet is the immutable result of a successful fetch.
type keySet struct {
	discovery *discoveryDocument // nil without OIDC discovery
	keys      []namedKey
	fetched   time.Time
}

type namedKey struct {
	id  string
	key crypto.PublicKey
}

// matching returns the keys that may have signed a token with this key ID.
func (s *keySet) matching(id string) []crypto.PublicKey {
	var found []crypto.PublicKey
	for _, k := range s.keys {
		if id == "" || k.id == "" || k.id == id {
			found = append(found, k.key)
		}
	}
	return found
}

// A remote caches the keys of one issuer. A failed fetch leaves the cache as it is. It stands in for oidc.RemoteKeySet, which
// has no rate limit and does not refresh by age, and so would trust a withdrawn key indefinitely.
type remote struct {
	fetch      func(ctx context.Context, previous *discoveryDocument) (*keySet, error)
	log        *slog.Logger
	limiter    *rate.Limiter
	current    atomic.Pointer[keySet]
	refreshing atomic.Bool   // a background refresh is running
	started    atomic.Uint64 // counts fetches

	lock     ctxmutex.Mutex // held during a fetch; guards the fields below
	finished uint64         // number of the last completed fetch
	err      error          // its result
}

func newRemote(source keySource, log *slog.Logger) *remote {
	r := &remote{fetch: source.fetch, log: log, limiter: rate.NewLimiter(rate.Every(fetchInterval), fetchBurst)}
	r.current.Store(&keySet{})
	return r
}

// cached returns the last good keys without blocking. If they are old, it starts a refresh that ends within requestTimeout.
func (r *remote) cached() *keySet {
	set := r.current.Load()
	if !set.fetched.IsZero() && time.Since(set.fetched) > refreshAfter && r.refreshing.CompareAndSwap(false, true) {
		go func() {
			defer r.refreshing.Store(false)
			ctx, cancel := context.WithTimeout(context.Background(), requestTimeout)
			defer cancel()
			if err := r.refresh(ctx); err != nil {
				r.log.Warn("failed to refresh JWKS: using cached keys", "error", err)
			}
		}()
	}
	return set
}

// refresh blocks until a fetch that started after the call has completed. Concurrent callers share one fetch.
func (r *remote) refresh(ctx context.Context) error {
	before := r.started.Load()
	if err := r.lock.Lock(ctx); err != nil {
		return err
	}
	defer r.lock.Unlock()
	if r.finished > before {
		return r.err
	}
	if err := r.limiter.Wait(ctx); err != nil {
		return err
	}
	number := r.started.Add(1)
	set, err := r.fetch(ctx, r.current.Load().discovery)
	if err == nil {
		r.current.Store(set)
	} else {
		err = fmt.Errorf("fetch JWKS: %w", err)
	}
	if ctx.Err() == nil { // one caller's cancellation must not fail the others
		r.finished, r.err = number, err
	}
	return err
}

package view

import "time"

// freshness records how old a cached result is and when its token expires. Its times are by Views.clock.
type freshness struct {
	confirmed   time.Duration // when the result was last known to be current
	tokenExpiry time.Duration // 0 if the token never expires
	refresh     *refresh      // nil unless one is in flight
	nextRefresh time.Duration // see refreshInterval
}

// confirm records a response that carried or confirmed the cached result. A strict response, in default or consistent mode, is
// current now. A stale one was current LastContact ago.
func (f *freshness) confirm(now time.Duration, resp *Response, strict bool) {
	f.tokenExpiry = 0
	if resp.TokenTTL != 0 {
		f.tokenExpiry = now + resp.TokenTTL
	}
	if strict {
		f.confirmed = now
	} else {
		f.confirmed = max(f.confirmed, now-resp.LastContact)
	}
}

// fallback returns the cached result and its age, for a read that no server can serve. The result is nil if the token has
// expired, or if maxAge is positive and the result is older.
func (e *remoteEntry) fallback(maxAge time.Duration) (r *Result, age time.Duration) {
	e.mu.Lock()
	defer e.mu.Unlock()
	f, now := e.freshness, e.views.clock()
	age = max(0, now-f.confirmed)
	tokenExpired := f.tokenExpiry != 0 && now >= f.tokenExpiry
	tooOld := maxAge > 0 && age > maxAge
	if tokenExpired || tooOld {
		return nil, 0
	}
	return e.snapshot.Load().result, age
}

// refreshDue reports whether there is a cached result without a recent refresh, and whether nothing has confirmed it since the
// subscription started.
func (e *remoteEntry) refreshDue() (due, predatesSubscription bool) {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.snapshot.Load().result != nil && e.views.clock() >= e.freshness.nextRefresh, e.freshness.confirmed < e.sub.started
}

// tokenTTL returns the time until the token expires, which is at least 1 ns, or 0 if it never does.
func (e *remoteEntry) tokenTTL() time.Duration {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.freshness.tokenExpiry == 0 {
		return 0
	}
	return max(1, e.freshness.tokenExpiry-e.views.clock())
}

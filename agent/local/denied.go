package local

import (
	"errors"
	"maps"
	"math/rand/v2"
	"slices"
	"time"

	"lictor/internal/acl"
	"lictor/internal/quota"
	"lictor/internal/rpc"
)

// The servers may deny a write only because its token, or a role or policy of that token, has not replicated to this
// datacenter yet. A denied write is therefore retried with exponential backoff for a limited time, and afterwards only by
// full syncs.
const (
	deniedRetryFirst  = time.Second
	deniedRetryWindow = time.Minute // no retry is scheduled later than this after the first denial
	// A write that a rate quota refused is retried until it succeeds, after this delay at most. Jitter doubles it, so that the
	// retries of one token do not all compete for the same second.
	limitedRetryMax = 10 * time.Second
)

// A denial is the retry state of a service, a check or the node after ACLs denied its write.
type denial struct {
	token   string    // another token restarts the backoff
	since   time.Time // first denial of this token
	retryAt time.Time // zero if no retry is scheduled
}

// deny schedules the retry of a write that ACLs or a quota refused. It reports whether the denial is worth a warning, which it is not
// while a backoff that began earlier continues.
func (t *table) deny(w *write, token string, cause error, now time.Time) (warn bool) {
	var keys []key
	if w.node {
		keys = append(keys, key{kind: nodeKind})
	}
	for _, c := range w.entries {
		if e := t.entryOf(c.key); e != nil && e.revision == c.revision {
			keys = append(keys, c.key)
		}
	}
	warn = len(keys) == 0
	for _, k := range keys {
		d, ok := t.denied[k]
		if !ok || d.token != token {
			d, warn = denial{token: token, since: now}, true
		}
		switch elapsed := now.Sub(d.since); {
		case quota.IsTokenRefusal(cause):
			delay := min(max(deniedRetryFirst, elapsed/4), limitedRetryMax)
			d.retryAt = now.Add(delay + rand.N(delay))
		case elapsed < deniedRetryWindow:
			d.retryAt = now.Add(max(deniedRetryFirst, elapsed))
		default:
			d.retryAt, warn = time.Time{}, true
		}
		t.denied[k] = d
	}
	return warn
}

// mayLackService reports whether a denied write calls for a full sync: the servers also deny a check whose service was removed from
// the catalog. Because the token may really lack the permission, it gets no further full sync until that check has been written.
func (t *table) mayLackService(w *write, token string) bool {
	if w.register == nil || w.register.Service != nil || len(w.register.Checks) == 0 ||
		!t.inCatalog(key{serviceKind, w.register.Checks[0].ServiceID}) || slices.Contains(slices.Collect(maps.Values(t.resynced)), token) {
		return false
	}
	t.resynced[w.entries[0].key] = token
	return true
}

// isPolicyDenial reports whether a token that exists, or the anonymous token, lacks a permission.
func isPolicyDenial(err error) bool {
	return rpc.CodeOf(err) == rpc.PermissionDenied && !errors.Is(err, acl.ErrNotFound)
}

// nextRetry returns the time of the earliest scheduled retry, or zero if there is none.
func (t *table) nextRetry() (next time.Time) {
	for _, d := range t.denied {
		if !d.retryAt.IsZero() && (next.IsZero() || d.retryAt.Before(next)) {
			next = d.retryAt
		}
	}
	return next
}

// retryDenied marks the entries whose retry is due as dirty.
func (t *table) retryDenied(now time.Time) {
	for k, d := range t.denied {
		if d.retryAt.IsZero() || d.retryAt.After(now) {
			continue
		}
		d.retryAt = time.Time{}
		t.denied[k] = d
		if k.kind == nodeKind {
			t.nodeSynced = false
			continue
		}
		t.dirty[k] = struct{}{}
		if s := t.service(k.id); k.kind == serviceKind && s != nil {
			for id, c := range s.checks {
				if c.rejected { // possibly because the catalog lacks the service
					t.dirty[key{checkKind, id}] = struct{}{}
				}
			}
		}
	}
}

package proxy

import (
	"context"
	"net/url"
	"sync"
	"time"
)

// staleKey marks the context of a stale read, so that it also covers the requests of query.prepare.
type staleKey struct{}

// allowStale adds ?stale to a request if ctx belongs to a stale read, and reports whether it does.
func allowStale(ctx context.Context, params url.Values) bool {
	stale := ctx.Value(staleKey{}) != nil
	if stale {
		params.Set("stale", "")
	}
	return stale
}

// loadStale gives a watch its first value from any server, and reports whether it succeeded. Only normal reads replace a
// value: without a leader nothing is written, and another server could lag further behind.
func (q query[T]) loadStale(ctx context.Context, s *watchSet, w *watch) bool {
	result, _, err := q.fetch(context.WithValue(ctx, staleKey{}, true), s.client, w, cursor{}, queryWait)
	if err != nil {
		return false
	}
	s.log.Warn("using stale data until a leader responds", "path", q.path)
	s.publish(w, result)
	return true
}

// hasStaleRules reports whether the local datacenter had no leader when it was last queried.
func (s *watchSet) hasStaleRules() bool {
	for _, w := range s.watches {
		if !w.instances && w.result.Load().stale {
			return true
		}
	}
	return false
}

// outdatedWatches records since when watches have been loading, failing or stale. It is safe for concurrent use.
type outdatedWatches struct {
	mu    sync.Mutex
	since map[*watch]time.Time
}

func (o *outdatedWatches) set(w *watch, outdated bool) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.since == nil {
		o.since = map[*watch]time.Time{}
	}
	if !outdated {
		delete(o.since, w)
	} else if o.since[w].IsZero() {
		o.since[w] = time.Now()
	}
}

// longest returns how long the rules and the upstreams' instances have been outdated.
func (o *outdatedWatches) longest() (rules, instances time.Duration) {
	o.mu.Lock()
	defer o.mu.Unlock()
	for w, since := range o.since {
		if w.instances {
			instances = max(instances, time.Since(since))
		} else {
			rules = max(rules, time.Since(since))
		}
	}
	return rules, instances
}

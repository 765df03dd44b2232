package view

import (
	"hash/maphash"
	"sync/atomic"

	"lictor/internal/rpc"
)

// HandleLookup is Handle for a query that is cheaper to evaluate than to cache, such as the read of one key. A server
// caches its result only when a caller blocks on it or it is read again soon. Other agents always cache it: they need the
// last index to recognize a lagging server.
func HandleLookup[A comparable, R any](v *Views, q rpc.Query[A, R], eval Evaluator[A, R]) {
	Handle(v, q, eval)
	v.queries[q.Name].recent = &recentKeys{seed: maphash.MakeSeed()}
}

// recentKeys remembers the hashes of about the last thousand uncached lookups.
type recentKeys struct {
	seed   maphash.Seed
	hashes [1024]atomic.Uint64
}

// skipsCache reports whether a non-blocking read without a cached view should run without one.
func (q *query) skipsCache(k key) bool {
	if q.recent == nil {
		return false
	}
	hash := maphash.Comparable(q.recent.seed, k)
	return q.recent.hashes[hash%uint64(len(q.recent.hashes))].Swap(hash) != hash
}

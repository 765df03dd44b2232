package view

import "lictor/internal/foundation/sys/heapsize"

// Reduce returns reduce(a.Value()), which is shared and must not be changed. For packed rows the cache keeps that instead of the decoded
// rows. All callers must pass the same function for one query, and heapsize.Of must be able to measure its result.
func Reduce[R, T any](a Answer[R], reduce func(R) T) T {
	if !a.Packed() {
		return reduce(a.Value())
	}
	if a.reduced.Load() == nil {
		var value any = reduce(a.query.list.join(a.list.rows(), a.list.filtered).(R))
		if a.reduced.CompareAndSwap(nil, &value) {
			a.count(heapsize.Of(&value))
		}
	}
	return (*a.reduced.Load()).(T)
}

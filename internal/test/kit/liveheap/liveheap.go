// Package liveheap measures the memory that a test process retains.
package liveheap

import "runtime"

// Bytes returns the size of the reachable heap. It collects twice, because a sync.Pool keeps its contents through one collection.
// Otherwise the buffers of an earlier test would count in the first measurement, and not in the next.
func Bytes() int64 {
	runtime.GC()
	runtime.GC()
	var stats runtime.MemStats
	runtime.ReadMemStats(&stats)
	return int64(stats.HeapAlloc)
}

package view

import "lictor/internal/sys/heapsize"

// The fixed memory of each object, with its channels, watches and map slots, in bytes.
const (
	resultSize     = 600
	sharedListSize = 600
)

// countContent adds a new result to the cache size. Its rows count in recount, and its encodings when they are made.
func (r *Result) countContent() {
	if r.size.Load() == released {
		return
	}
	bytes := resultSize + r.historySize()
	if r.list == nil {
		bytes += heapsize.Of(r.value)
	}
	r.count(bytes)
}

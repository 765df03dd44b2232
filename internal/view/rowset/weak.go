package rowset

import (
	"sync/atomic"
	"weak"
)

// weakBytes caches an encoding until the next garbage collection, so it needs no place in the cache limits.
type weakBytes struct {
	ref atomic.Pointer[weak.Pointer[[]byte]]
}

// load returns nil if nothing is cached.
func (w *weakBytes) load() []byte {
	if ref := w.ref.Load(); ref != nil {
		if b := ref.Value(); b != nil {
			return *b
		}
	}
	return nil
}

func (w *weakBytes) store(b []byte) { w.ref.Store(new(weak.Make(&b))) }

package fairqueue

import (
	"sync"
	"sync/atomic"
	"time"
)

// A Mutex guards work whose result several callers share. The zero value is unlocked.
//
// Nobody holds it while waiting to start, so shared work runs on the earliest turn of any of its callers. Nobody holds a seat while
// waiting for it. Its holder continues after its own caller has left, for as long as others wait for it.
type Mutex struct {
	init    sync.Once
	slot    chan struct{} // full while locked
	waiters atomic.Int32
	outer   *Mutex // what the holder locked before
}

// Lock blocks until w holds the mutex. It unwinds w if w's context ends first. The caller must defer Unlock.
// If w is nil, the wait cannot be canceled.
func (m *Mutex) Lock(w *Work) {
	m.init.Do(func() { m.slot = make(chan struct{}, 1) })
	select {
	case m.slot <- struct{}{}:
	default:
		m.wait(w)
	}
	if w != nil {
		m.outer, w.held = w.held, m
	}
}

func (m *Mutex) wait(w *Work) {
	m.waiters.Add(1)
	defer m.waiters.Add(-1)
	var canceled <-chan struct{}
	if w != nil {
		canceled = w.ctx.Done()
		w.leaveSeat()
		defer w.recordWait(time.Now())
	}
	select {
	case m.slot <- struct{}{}:
	case <-canceled:
		panic(unwind{})
	}
}

// Unlock releases the mutex, which must be the last one that w has locked.
func (m *Mutex) Unlock(w *Work) {
	if w != nil {
		w.held, m.outer = m.outer, nil
	}
	<-m.slot
}

// hasWaiters reports whether anybody waits for m, which may be nil, or for another mutex of its holder.
func (m *Mutex) hasWaiters() bool {
	return m != nil && (m.waiters.Load() > 0 || m.outer.hasWaiters())
}

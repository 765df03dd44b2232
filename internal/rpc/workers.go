package rpc

import (
	"sync"
	"sync/atomic"
)

// maxIdleWorkers limits the workers that wait for a call.
const maxIdleWorkers = 64

// A workerPool runs handlers on reused goroutines, which saves growing a new stack for every call (DESIGN.md has the cost). The
// number of busy workers is not limited here.
type workerPool struct {
	calls   chan *serverCall // unbuffered; idle workers receive from it
	idle    atomic.Int64
	stopped <-chan struct{} // closed to stop the idle workers
	running *sync.WaitGroup
}

// serve runs the call on an idle or new worker. It does not block.
func (w *workerPool) serve(call *serverCall) {
	select {
	case w.calls <- call:
	default:
		w.running.Add(1)
		go w.work(call)
	}
}

func (w *workerPool) work(call *serverCall) {
	defer w.running.Done()
	for {
		call.serve()
		if w.idle.Add(1) > maxIdleWorkers {
			w.idle.Add(-1)
			return
		}
		call = nil // Do not retain the call while idle.
		select {
		case call = <-w.calls:
			w.idle.Add(-1)
		case <-w.stopped:
			return
		}
	}
}

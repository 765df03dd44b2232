package fairqueue

import (
	"cmp"
	"os"
	"runtime"
	"sync"
	"sync/atomic"
	"time"
)

// A yielder lets all other goroutines run before expensive work continues, including those that wait for the network.
//
// runtime.Gosched is not enough: while each processor has a runnable goroutine, Go polls the network only every 10 ms, and each
// hop of a write would take that long. A goroutine that waits for a pipe is woken by the next poll, which happens as soon as its
// processor has nothing else to run.
type yielder struct {
	worked atomic.Int64 // nanoseconds in seats since the last yield
	pipes  sync.Pool    // of *pipe; the runtime closes the files of a dropped one
}

type pipe struct{ r, w *os.File }

func (y *yielder) add(worked time.Duration) { y.worked.Add(int64(worked)) }

// yieldIfDue yields once for each turnLength of work, and returns how long that took.
func (y *yielder) yieldIfDue() time.Duration {
	if y.worked.Load() < int64(turnLength) {
		return 0
	}
	y.worked.Store(0)
	start := time.Now()
	if runtime.GOOS == "windows" || y.awaitPoll() != nil { // Windows cannot poll a pipe
		runtime.Gosched()
	}
	return time.Since(start)
}

func (y *yielder) awaitPoll() (err error) {
	p, _ := y.pipes.Get().(*pipe)
	if p == nil {
		p = new(pipe)
		if p.r, p.w, err = os.Pipe(); err != nil {
			return err
		}
	}
	if err := p.roundTrip(); err != nil {
		p.r.Close()
		p.w.Close()
		return err
	}
	y.pipes.Put(p)
	return nil
}

// roundTrip writes a byte, waits until the poller reports it, and reads it.
func (p *pipe) roundTrip() error {
	raw, err := p.r.SyscallConn()
	if err != nil {
		return err
	}
	var b [1]byte
	var writeErr error
	written := false
	err = raw.Read(func(uintptr) (done bool) {
		if written {
			return true
		}
		written = true
		_, writeErr = p.w.Write(b[:])
		return writeErr != nil
	})
	if err := cmp.Or(err, writeErr); err != nil {
		return err
	}
	_, err = p.r.Read(b[:])
	return err
}

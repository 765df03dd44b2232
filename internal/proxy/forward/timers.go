package forward

import (
	"fmt"
	"sync"
	"time"
)

// timers aborts an exchange that exceeds a timeout of its route. The zero value has no timeouts.
type timers struct {
	abort                func(error)
	request, idleTimeout time.Duration

	mu          sync.Mutex // guards the rest, since the request body has a goroutine of its own
	total, idle *time.Timer
	stopped     bool
}

func (t *timers) after(timeout time.Duration, name string) *time.Timer {
	return time.AfterFunc(timeout, func() { t.abort(&failure{timedOut, fmt.Errorf("the %s timeout of %s expired", name, timeout)}) })
}

// requestRead starts the request timeout. As in Envoy, the time that a client takes to send its body does not count.
func (t *timers) requestRead() {
	if t.request <= 0 {
		return
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if !t.stopped {
		t.total = t.after(t.request, "request")
	}
}

// active resets the idle timeout.
func (t *timers) active() {
	if t.idleTimeout <= 0 {
		return
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	switch {
	case t.stopped:
	case t.idle == nil:
		t.idle = t.after(t.idleTimeout, "idle")
	default:
		t.idle.Reset(t.idleTimeout)
	}
}

func (t *timers) stop() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.stopped = true
	for _, timer := range []*time.Timer{t.total, t.idle} {
		if timer != nil {
			timer.Stop()
		}
	}
}

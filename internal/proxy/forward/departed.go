package forward

import (
	"context"
	"errors"
	"os"
	"syscall"
	"time"

	"lictor/internal/proxy/relay"
)

const (
	probeInterval = 10 * time.Second
	probeTimeout  = 15 * time.Second
)

// watchDeparture runs for as long as a retired pool has requests. It ends them if the instance has left the catalog and no longer
// responds to a new connection. Leaving alone is no reason: an instance does that before it drains, and then refuses connections.
func (p *Pool) watchDeparture() {
	p.mu.Lock()
	inUse := len(p.busy)+len(p.shared) > 0
	p.mu.Unlock()
	if !inUse {
		return
	}
	if p.Departed.Load() && p.unresponsive() {
		p.gone.Store(true)
		p.resetConnections()
	}
	time.AfterFunc(probeInterval, p.watchDeparture)
}

func (p *Pool) unresponsive() bool {
	ctx, cancel := context.WithTimeout(context.Background(), probeTimeout)
	defer cancel()
	conn, err := p.dial(ctx, false)
	if err == nil {
		conn.Close()
	}
	timeout := errors.Is(err, context.DeadlineExceeded) || errors.Is(err, os.ErrDeadlineExceeded)
	return timeout || errors.Is(err, syscall.EHOSTUNREACH) || errors.Is(err, syscall.ENETUNREACH)
}

func (p *Pool) resetConnections() {
	p.mu.Lock()
	defer p.mu.Unlock()
	for c := range p.busy {
		relay.Reset(c.socket)
	}
	for _, c := range p.shared {
		relay.Reset(c.socket)
	}
}

package rpc

import (
	"context"
	"errors"
	"maps"
	"slices"
	"time"
)

// SuspectTimeout is how long a node that may have failed has to respond to a ping, before its calls in flight are failed.
const SuspectTimeout = time.Second

// retire makes the next call dial again, while the entry finishes its calls in flight.
func (p *Pool) retire(entry *poolEntry) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.entries[entry.target] == entry {
		delete(p.entries, entry.target)
		p.retired[entry] = true
	}
}

// Retire stops using the connection to t, typically because t is leaving. Calls in flight complete, streams end with a ConnError,
// and the next call dials again.
func (p *Pool) Retire(t Target) {
	if conn := p.connOrCancelDial(t); conn != nil {
		conn.retire()
	}
}

// connOrCancelDial returns the connection to t. If t is still being dialed, it cancels the dial and returns nil. Holding mu keeps
// the dial from completing, and calls from starting, between the check and the removal.
func (p *Pool) connOrCancelDial(t Target) *clientConn {
	p.mu.Lock()
	defer p.mu.Unlock()
	entry := p.entries[t]
	if entry == nil {
		return nil
	}
	select {
	case <-entry.ready:
		return entry.conn
	default:
		delete(p.entries, t)
		entry.cancel()
		return nil
	}
}

// RetireSuspect is like Retire, for a target that may have failed. Calls in flight fail unless it responds within SuspectTimeout.
func (p *Pool) RetireSuspect(t Target) {
	p.Retire(t)
	p.probeRetired(t)
}

// probeRetired probes each retired connection to t in the background. A new connection would prove nothing, because a draining
// server refuses it.
func (p *Pool) probeRetired(t Target) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for entry := range p.retired {
		if entry.target == t && !p.stopped {
			p.running.Go(func() { p.closeIfSilent(entry.conn) })
		}
	}
}

// closeIfSilent ends the streams of a retired connection, and closes it if a ping times out.
func (p *Pool) closeIfSilent(conn *clientConn) {
	conn.retire() // a connection that the server retired still has its streams
	ctx, cancel := context.WithTimeout(p.ctx, SuspectTimeout)
	defer cancel()
	if err := conn.link.ping(ctx); errors.Is(err, context.DeadlineExceeded) {
		conn.link.fail(errDead)
	}
}

// RetireAll retires every connection, so that new dial settings take effect.
func (p *Pool) RetireAll() {
	p.mu.RLock()
	targets := slices.Collect(maps.Keys(p.entries))
	p.mu.RUnlock()
	for _, t := range targets {
		p.Retire(t)
	}
}

// Disconnect closes the connections to a target that has left, and fails their calls. The next call dials again.
func (p *Pool) Disconnect(t Target) {
	for _, entry := range p.removeMatching(func(e *poolEntry) bool { return e.target == t }) {
		entry.close(errNodeLeft)
	}
}

// DisconnectUnresponsive closes the connection to a target that failed a Ping. Ping does not use retired connections, so these
// are closed only if they are silent for SuspectTimeout.
func (p *Pool) DisconnectUnresponsive(t Target) {
	p.mu.Lock()
	entry := p.entries[t]
	delete(p.entries, t)
	p.mu.Unlock()
	p.probeRetired(t)
	if entry != nil {
		entry.close(errDead)
	}
}

package forward

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"
)

const (
	maxIdleConns    = 1024 // HTTP/1.1, per instance
	poolIdleTimeout = time.Minute
	// Some applications close a connection after a response without saying so, and a request sent in between is lost. After
	// seeing that, a pool for a while reuses only connections that have stayed open for settleTime.
	earlyClose, settleTime, settlePeriod = time.Second, 20 * time.Millisecond, time.Minute
	// maxResends limits how often a request is sent again that an HTTP/2 server says it has not processed.
	maxResends = 3
)

// A Dialer connects to one instance, and verifies its identity. http2 says what the connection is for.
type Dialer func(ctx context.Context, http2 bool) (net.Conn, error)

// A Pool holds the connections to one instance.
type Pool struct {
	// Set these before the first request.
	Gateway  bool         // each connection may lead to another instance
	Departed *atomic.Bool // whether the address has left the healthy instances; may be nil

	address string
	dial    Dialer
	timeout time.Duration // for connecting

	gone atomic.Bool // watchDeparture has reset the connections

	mu          sync.Mutex
	idle        []*http1Conn // the most recently used is last
	busy        map[*http1Conn]bool
	shared      []*http2Conn
	connecting  *http2Dial
	http1Until  time.Time // until when the instance is taken not to speak HTTP/2
	settleUntil time.Time
	cleanup     *time.Timer // nil unless closeIdle is due
	retired     bool
}

// NewPool returns a pool without connections.
func NewPool(address string, connectTimeout time.Duration, dial Dialer) *Pool {
	return &Pool{address: address, dial: dial, timeout: connectTimeout, busy: map[*http1Conn]bool{}}
}

// Retire closes each connection as soon as it is unused. Requests that have already chosen the pool still work.
func (p *Pool) Retire() {
	p.mu.Lock()
	p.retired = true
	if p.cleanup != nil {
		p.cleanup.Stop()
	}
	p.mu.Unlock()
	p.closeIdle()
	if p.Departed != nil {
		time.AfterFunc(probeInterval, p.watchDeparture)
	}
}

// closeIdle closes the connections that have been unused for too long.
func (p *Pool) closeIdle() {
	p.mu.Lock()
	defer p.mu.Unlock()
	expired := func(since time.Time) bool { return p.retired || time.Since(since) >= poolIdleTimeout }
	p.idle = slices.DeleteFunc(p.idle, func(c *http1Conn) bool {
		if !expired(c.idleSince) {
			return false
		}
		c.socket.Close()
		return true
	})
	p.shared = slices.DeleteFunc(p.shared, func(c *http2Conn) bool {
		if c.requests > 0 || !expired(c.idleSince) {
			return false
		}
		c.socket.Close()
		return true
	})
	p.cleanup = nil
	p.scheduleCleanup()
}

// scheduleCleanup needs p.mu.
func (p *Pool) scheduleCleanup() {
	if p.cleanup == nil && len(p.idle)+len(p.shared) > 0 {
		p.cleanup = time.AfterFunc(poolIdleTimeout/2, p.closeIdle)
	}
}

// roundTrip sends a request and returns once the response headers have arrived. The body is a responseBody.
func (p *Pool) roundTrip(x *Exchange) outcome {
	for resends := 0; x.http2; resends++ {
		c, err := p.getHTTP2(x)
		if errors.Is(err, errNotHTTP2) {
			break
		}
		if err != nil {
			return p.connectError(err)
		}
		x.confirmDelivery()
		res, err := c.roundTrip(x)
		if err == nil {
			return p.readMark(res, c.peer)
		}
		if kindOf(err) != refusedStream || resends == maxResends || !x.rewind() {
			return p.requestError(err)
		}
	}
	c, err := p.getHTTP1(x)
	if err != nil {
		return p.connectError(err)
	}
	x.confirmDelivery()
	res, err := c.roundTrip(x)
	if err == nil {
		return p.readMark(res, c.peer)
	}
	if x.ctx.Err() == nil {
		c.noteClosed()
	}
	if certificateRefused(err) {
		return p.connectError(err)
	}
	if c.idleSince.IsZero() {
		err = c.peer.explainClose(err)
	}
	return p.requestError(err)
}

// certificateRefused recognizes the end of a failed TLS 1.3 handshake, which a client sees only when it first reads.
func certificateRefused(err error) bool {
	alert, ok := errors.AsType[*net.OpError](err)
	return ok && alert.Op == "remote error" && strings.Contains(alert.Err.Error(), "certificate")
}

func (p *Pool) connectError(err error) outcome {
	return outcome{err: &failure{connectFailure, fmt.Errorf("connect to %s: %w", p.address, err)}}
}

func (p *Pool) requestError(err error) outcome {
	if p.gone.Load() {
		err = fmt.Errorf("it is no longer a healthy instance, and does not answer new connections: %w", err)
	}
	return outcome{err: fmt.Errorf("no response from %s: %w", p.address, err)}
}

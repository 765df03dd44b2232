// Package linger decides how long a request continues after its client has closed the connection. A half-close (nc -N) looks like a
// disconnect, but that client still reads the response. A client that has timed out will retry, and can then get a cached result.
//
//	kind      after the close, it continues
//	Read      until it is Grace old; a few continue for extension
//	Blocking  until it is Grace old or blocks
//	Write     until it is Grace old or needs a retry, and then for as long as the leader has it
//
// The functions that take a context do nothing unless it derives from a Context.
package linger

import (
	"context"
	"sync"
	"time"
)

const (
	// Grace counts from the arrival of the complete request, because a half-close follows at once.
	Grace = time.Second
	// extension is the time for a read that is slow, or waits in the fair queue.
	extension = 10 * time.Second
	// leaderPoll is how often a write that is older than Grace checks that its server is still the leader.
	leaderPoll = 100 * time.Millisecond
)

// A Kind selects the rule for a request.
type Kind uint8

// The kinds. The package comment has their rules.
const (
	Read Kind = iota
	Blocking
	Write
)

// A Context is the context of one request. It allocates nothing until something waits for it or the client closes.
type Context struct {
	conn   context.Context // ends when the client closes
	group  *Group
	source string

	mu       sync.Mutex      // guards the fields below
	inner    context.Context // nil until arm
	cancel   context.CancelFunc
	unwatch  func() bool
	timer    *time.Timer // calls review
	kind     Kind
	expires  time.Time
	atLeader func() bool // see Sending

	queued, blocked, ended bool
	counted, extended      bool // in group.reads and group.extended
}

// Start initializes c for a request from the address source. conn ends when the client closes. The caller must call End.
func (c *Context) Start(conn context.Context, g *Group, source string, kind Kind) {
	c.conn, c.group, c.source, c.kind, c.expires = conn, g, source, kind, time.Now().Add(Grace)
}

// Renew restarts the grace period.
func (c *Context) Renew() {
	c.mu.Lock()
	defer c.mu.Unlock()
	if !c.extended {
		c.expires = time.Now().Add(Grace)
	}
}

// Dropped reports whether the context has ended before the request called Block.
func (c *Context) Dropped() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.ended && !c.blocked
}

// End cancels the context. Further calls do nothing.
func (c *Context) End() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.end()
}

func (c *Context) end() {
	if c.ended {
		return
	}
	c.ended = true
	if c.counted {
		c.group.reads.release(c.source)
	}
	if c.extended {
		c.group.extended.release(c.source)
	}
	if c.timer != nil {
		c.timer.Stop()
	}
	if c.inner != nil {
		c.unwatch()
		c.cancel()
	}
}

// Deadline implements context.Context.
func (c *Context) Deadline() (time.Time, bool) { return time.Time{}, false }

// Done implements context.Context.
func (c *Context) Done() <-chan struct{} {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.inner == nil {
		c.arm()
	}
	return c.inner.Done()
}

func (c *Context) arm() {
	c.inner, c.cancel = context.WithCancel(context.WithoutCancel(c.conn))
	if c.ended {
		c.cancel()
		return
	}
	c.unwatch = context.AfterFunc(c.conn, c.review)
}

// Err implements context.Context.
func (c *Context) Err() error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.timer == nil {
		c.applyRules()
	}
	if c.ended {
		return context.Canceled
	}
	return nil
}

type contextKey struct{}

// Value implements context.Context. Derived contexts find inner through it, and so need no goroutine.
func (c *Context) Value(key any) any {
	if key == (contextKey{}) {
		return c
	}
	c.mu.Lock()
	values := c.inner
	c.mu.Unlock()
	if values == nil {
		values = c.conn
	}
	return values.Value(key)
}

func (c *Context) review() { update(c, func(*Context) {}) }

// applyRules ends a request whose client has closed, or schedules the next review. The caller holds c.mu.
func (c *Context) applyRules() {
	if c.ended || c.conn.Err() == nil {
		return
	}
	switch left := c.timeLeft(); {
	case left <= 0:
		c.end()
	case c.timer == nil:
		c.timer = time.AfterFunc(left, c.review)
	default:
		c.timer.Reset(left)
	}
}

// timeLeft returns how long the request may continue without its client, and counts a read towards the limits.
func (c *Context) timeLeft() time.Duration {
	left := time.Until(c.expires)
	switch {
	case c.blocked:
		return 0
	case c.kind == Write && c.atLeader != nil && c.atLeader():
		return max(left, leaderPoll)
	case c.kind == Write:
		return left
	}
	if c.counted = c.counted || c.group.reads.acquire(c.source, maxReads); !c.counted {
		return 0
	}
	if c.extended || (left > 0 && !c.queued) {
		return left
	}
	if c.extended = c.kind == Read && c.group.extended.acquire(c.source, maxExtended); !c.extended {
		return 0
	}
	c.expires = time.Now().Add(extension)
	return extension
}

func update(ctx context.Context, change func(*Context)) {
	if c, ok := ctx.Value(contextKey{}).(*Context); ok {
		c.mu.Lock()
		defer c.mu.Unlock()
		change(c)
		c.applyRules()
	}
}

// Block reports that the request starts to wait for a change, so that it ends with its connection.
func Block(ctx context.Context) { update(ctx, func(c *Context) { c.blocked = true }) }

// Queued reports that the request is expensive and must wait for its turn.
func Queued(ctx context.Context) { update(ctx, func(c *Context) { c.queued = true }) }

// ReadOnly reports that a Write has proved to be a Read.
func ReadOnly(ctx context.Context) { update(ctx, func(c *Context) { c.kind = Read }) }

// Sending reports an RPC attempt. A Write continues while atLeader reports true: the leader may apply it even if it is canceled, and
// only the response tells when the caller's next write may follow. Any other server could hold it until there is a leader.
// atLeader must not block. Call Sending with nil after the attempt.
func Sending(ctx context.Context, atLeader func() bool) {
	if c, ok := ctx.Value(contextKey{}).(*Context); ok {
		c.mu.Lock()
		defer c.mu.Unlock()
		c.atLeader = atLeader
	}
}

// AfterClose is context.AfterFunc for the client's connection, which may close long before ctx ends.
func AfterClose(ctx context.Context, f func()) (stop func() bool) {
	if c, ok := ctx.Value(contextKey{}).(*Context); ok {
		return context.AfterFunc(c.conn, f)
	}
	return func() bool { return true }
}

// MayRetry cancels a Write whose client has closed, and reports whether ctx is still active.
func MayRetry(ctx context.Context) bool {
	update(ctx, func(c *Context) {
		if c.kind == Write && c.conn.Err() != nil {
			c.end()
		}
	})
	return ctx.Err() == nil
}

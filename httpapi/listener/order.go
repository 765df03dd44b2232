package listener

import (
	"context"
	"errors"
	"slices"
	"time"

	"lictor/internal/foundation/linger"
	"lictor/internal/foundation/sys/socket"
)

// A client that closes its connection and then sends another write has ordered the two. So a write waits for the conflicting writes
// from its address whose connections are closed when it arrives. Writes on open connections are concurrent, and never wait for each other.
// net/http notices a close only some time after the body has been read, so the kernel is asked too.

const (
	// maxPolled limits the sockets that are polled at once. The newest are chosen.
	maxPolled = 256
	// bufferedBody is the size up to which a body fits in the socket's receive buffer. The close behind a larger one may arrive late.
	bufferedBody = 32 << 10
	// maxOvertakers limits the scopes that an upload remembers. Any more count as a conflict.
	maxOvertakers = 256
)

var errDropped = errors.New("write not applied: the client closed the connection, and the write could not be ordered with its other writes")

// A Scope is what a write may change. The zero value conflicts with nothing.
type Scope struct {
	Token string
	Areas uint8  // one bit for each kind of data
	Key   string // without Key and Keys, it is anything in the areas
	Keys  []string
	Local bool // the agent may apply the write without a server
	// Pending means that only the body tells whether and what the request writes. Its handler must call Narrow or ReadOnly.
	Pending bool
}

func (s Scope) conflicts(other Scope) bool {
	if s.Areas&other.Areas == 0 || s.Token != other.Token {
		return false
	}
	return s.isWhole() || other.isWhole() || other.has(s.Key) || slices.ContainsFunc(s.Keys, other.has)
}

func (s Scope) isWhole() bool { return s.Key == "" && s.Keys == nil }

func (s Scope) has(key string) bool {
	return key != "" && (key == s.Key || slices.Contains(s.Keys, key))
}

// joinOrder records a write.
func (q *Request) joinOrder() {
	q.conn.awaitEarlier()
	c, from := q.conn.limiter, q.conn.from
	c.mu.Lock()
	defer c.mu.Unlock()
	q.conn.writes++
	if from.writes = append(from.writes, q); !q.scope.Pending {
		q.findEarlier()
	}
}

// findEarlier finds the writes that q must follow, and marks the uploads that it overtakes. The caller holds ConnLimiter.mu.
func (q *Request) findEarlier() {
	var open []*Request
	writes := q.conn.from.writes
	for _, w := range writes[:slices.Index(writes, q)] {
		switch {
		case !w.scope.conflicts(q.scope):
		case w.client.Err() != nil:
			q.follow(w)
		default:
			open = append(open, w)
		}
	}
	for _, w := range closedOf(open, func(w *Request) int { return w.conn.descriptor }, 0) {
		q.follow(w)
	}
	for _, w := range open {
		if size := w.HTTP.ContentLength; (size < 0 || size > bufferedBody) && w.done == nil && len(w.overtakers) < maxOvertakers {
			scope := q.scope
			scope.Keys = nil // they may be as large as a body
			w.overtakers = append(w.overtakers, scope)
		}
	}
}

// Narrow completes a Pending scope, and then is AwaitOrder. Without keys, the request may change anything in the areas.
func Narrow(ctx context.Context, areas uint8, keys []string) error {
	q, _ := ctx.Value(requestKey{}).(*Request)
	if q == nil {
		return nil
	}
	q.conn.limiter.mu.Lock()
	q.scope.Areas, q.scope.Keys, q.scope.Pending = areas, keys, false
	q.findEarlier()
	q.conn.limiter.mu.Unlock()
	if q.isLateUpload() {
		return errDropped
	}
	return AwaitOrder(ctx)
}

func (q *Request) follow(w *Request) {
	if w.done == nil {
		w.done = make(chan struct{})
	}
	q.earlier = append(q.earlier, w)
}

func (q *Request) leaveOrder() {
	canceled := q.Dropped()
	c, from := q.conn.limiter, q.conn.from
	c.mu.Lock()
	defer c.mu.Unlock()
	from.writes = slices.DeleteFunc(from.writes, func(w *Request) bool { return w == q })
	if q.canceled, q.earlier = canceled, nil; q.done != nil {
		close(q.done)
	}
	q.conn.writes--
	q.conn.releaseIfUnused()
}

// AwaitOrder blocks until the writes that ctx's request must follow have ended. If its own client has closed too, it fails once none
// of them has completed for linger.Grace. A Local write then keeps waiting, but can no longer send an RPC.
func AwaitOrder(ctx context.Context) error {
	q, _ := ctx.Value(requestKey{}).(*Request)
	if q == nil || len(q.earlier) == 0 {
		return nil
	}
	tick := time.NewTicker(linger.Grace / 4)
	defer tick.Stop()
	for progress := time.Now(); len(q.earlier) > 0; {
		select {
		case <-q.earlier[0].done:
			if !q.earlier[0].canceled && time.Since(progress) < linger.Grace {
				progress = time.Now()
				q.Renew()
			}
			q.earlier = q.earlier[1:]
		case <-tick.C:
		}
		if time.Since(progress) >= linger.Grace && q.clientClosed() {
			q.End()
			if !q.scope.Local {
				return errDropped
			}
		}
	}
	return nil
}

// ClientClosed reports whether the client of ctx's request has closed the connection, even if the body is still unread.
func ClientClosed(ctx context.Context) bool {
	q, ok := ctx.Value(requestKey{}).(*Request)
	return ok && q.clientClosed()
}

func (q *Request) clientClosed() bool {
	return q.client.Err() != nil || len(socket.PeerClosed([]int{q.conn.descriptor}, 0)) > 0
}

// isLateUpload reports whether the client may have closed, and sent its next write, while this body was still in the network.
func (q *Request) isLateUpload() bool {
	if q.body.received <= bufferedBody || q.scope.Pending {
		return false
	}
	q.conn.limiter.mu.Lock()
	defer q.conn.limiter.mu.Unlock()
	return (len(q.overtakers) == maxOvertakers || slices.ContainsFunc(q.overtakers, q.scope.conflicts)) && q.clientClosed()
}

// closedOf returns the items whose client has closed. unread is that of socket.PeerClosed.
func closedOf[T any](items []T, descriptor func(T) int, unread int) (closed []T) {
	items = items[max(0, len(items)-maxPolled):]
	descriptors := make([]int, len(items))
	for i, item := range items {
		descriptors[i] = descriptor(item)
	}
	for _, i := range socket.PeerClosed(descriptors, unread) {
		closed = append(closed, items[i])
	}
	return closed
}

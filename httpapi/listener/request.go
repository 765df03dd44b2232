package listener

import (
	"context"
	"io"
	"net/http"

	"lictor/internal/foundation/linger"
)

// A Request is an HTTP request that continues after its client has closed the connection: see package linger.
type Request struct {
	linger.Context
	HTTP http.Request // has the Request as its context

	client  context.Context // ends when net/http notices the close
	conn    *connection
	body    trackedBody
	isWrite bool
	scope   Scope
	earlier []*Request // the writes that this one must follow

	// ConnLimiter.mu guards the fields below.
	done       chan struct{} // closed when the write ends; nil unless another one waits for it
	canceled   bool          // final once done is closed
	overtakers []Scope       // of the writes that did not wait for this upload
}

type requestKey struct{}

// Value implements context.Context.
func (q *Request) Value(key any) any {
	if key == (requestKey{}) {
		return q
	}
	return q.Context.Value(key)
}

// Begin starts a request on a connection from ConnLimiter.ConnContext. The caller must serve its HTTP field, and then call Finish.
func Begin(r *http.Request, kind linger.Kind, scope Scope) *Request {
	conn := r.Context().Value(connectionKey{}).(*connection)
	if conn.used.Swap(true) || conn.oneRequest { // otherwise the request takes over the connection's first use
		conn.addUse()
	}
	q := &Request{client: r.Context(), conn: conn, isWrite: kind == linger.Write, scope: scope}
	q.Start(q.client, &conn.limiter.closed, conn.host, kind)
	q.HTTP = *r.WithContext(q)
	if r.ContentLength != 0 {
		q.body = trackedBody{ReadCloser: r.Body, request: q}
		q.HTTP.Body = &q.body
	}
	if q.isWrite {
		q.joinOrder()
	} else if r.ProtoMajor > 1 { // HTTP/2 has no half-close
		linger.Block(q)
	}
	conn.markStarted()
	return q
}

// Finish ends the request and its context.
func (q *Request) Finish() {
	if q.isWrite {
		q.leaveOrder()
	}
	q.End()
	q.conn.endUse()
}

// MustClose reports whether the response needs "Connection: close", because the connection was admitted for one request.
func (q *Request) MustClose() bool { return q.conn.oneRequest }

// ReadOnly reports that ctx's request writes nothing more, so that no write waits for its response.
func ReadOnly(ctx context.Context) {
	if q, ok := ctx.Value(requestKey{}).(*Request); ok && q.isWrite {
		q.isWrite = false
		q.leaveOrder()
		linger.ReadOnly(q)
		if q.HTTP.ProtoMajor > 1 {
			linger.Block(q)
		}
	}
}

// A trackedBody notices when its request is complete.
type trackedBody struct {
	io.ReadCloser
	request  *Request
	received int
}

func (b *trackedBody) Read(p []byte) (int, error) {
	n, err := b.ReadCloser.Read(p)
	if b.received += n; err == io.EOF {
		if b.request.isLateUpload() {
			return 0, errDropped
		}
		b.request.Renew()
	}
	return n, err
}

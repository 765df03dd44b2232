package forward

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"time"

	"golang.org/x/net/http/httpguts"

	"lictor/internal/foundation/retry"
	"lictor/internal/proxy/httprule"
	"lictor/internal/proxy/observe"
)

const (
	// smallBodyBytes is the size up to which a body of known length is read before the request is sent.
	smallBodyBytes = 16 << 10
	// halfCloseGrace is how long a request continues after an HTTP/1.x client has closed its side. It may still be reading.
	halfCloseGrace = time.Second
)

// An Exchange is one request and its response.
type Exchange struct {
	// Request is what Forward sends. A handler may change it before; Forward only reads it.
	httprule.Request
	Record observe.Request
	// CloseConnection asks the client to send no further request on this connection.
	CloseConnection bool

	server  *Server
	handler Handler
	w       http.ResponseWriter
	in      *http.Request
	ctx     context.Context
	cancel  context.CancelCauseFunc
	unwatch func() bool // stops watching the client

	fromProxy  bool // the client is a proxy that speaks ALPN
	tunnelKind tunnelKind
	smallBody  []byte
	stream     *bodyStream // nil if the body is in smallBody
	timers     timers
	http2      bool     // for the next hop
	limiter    *Limiter // nil unless a target has admitted the request

	responded     bool // the status has been sent
	unread        bool // the HTTP/1.x response began before the end of the request
	trailerStatus string
	failed        *failureKind      // nil unless the proxy responds by itself
	changeFailure func(http.Header) // for a failure of the receiving proxy; may be nil
}

// Responded reports whether a response to the client has begun.
func (x *Exchange) Responded() bool { return x.responded }

func newExchange(s *Server, w http.ResponseWriter, r *http.Request) *Exchange {
	x := &Exchange{server: s, w: w, in: r, Record: observe.Request{
		Client: r.RemoteAddr, Method: r.Method, Host: r.Host, Target: r.RequestURI, Protocol: r.Proto, RequestHeader: r.Header, Start: time.Now(),
	}}
	x.ctx, x.cancel = context.WithCancelCause(context.Background())
	x.unwatch = context.AfterFunc(r.Context(), x.clientDone)
	return x
}

// clientDone is called when the client has closed the connection or stream, or the server stops.
func (x *Exchange) clientDone() {
	if x.in.ProtoMajor == 1 {
		retry.Wait(x.server.ctx, x.ctx.Done(), halfCloseGrace)
	}
	x.cancel(nil)
}

// Context ends when the client leaves or the exchange is aborted.
func (x *Exchange) Context() context.Context { return x.ctx }

// connectContext is like Context, but continues when the client leaves. An unreachable instance would otherwise never count as
// failed if its clients give up before the connect timeout.
func (x *Exchange) connectContext() (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancel(x.server.ctx)
	unwatch := context.AfterFunc(x.ctx, func() {
		if !ClientLeft(x.Err()) {
			cancel()
		}
	})
	return ctx, func() {
		unwatch()
		cancel()
	}
}

// Abort ends the exchange with an error. Any goroutine may call it.
func (x *Exchange) Abort(cause error) { x.cancel(cause) }

// Err returns why the exchange was aborted, or nil.
func (x *Exchange) Err() error {
	cause := context.Cause(x.ctx)
	if errors.Is(cause, context.Canceled) {
		return &failure{clientClosed, cause}
	}
	return cause
}

func isSmall(length int64) bool { return length >= 0 && length <= smallBodyBytes }

// readRequest fills x.Request with what the next hop will receive.
func (x *Exchange) readRequest() error {
	r := x.in
	path, query, err := splitTarget(r)
	if x.tunnelKind = x.requestedTunnel(); x.tunnelKind == connect {
		path, query, err = r.RequestURI, "", nil
	}
	switch {
	case r.Method == http.MethodConnect && x.tunnelKind != connect:
		return BadRequest(errors.New("the method CONNECT needs HTTP/1.x, and is refused where an L7 intention, a denial or a service-router applies"))
	// net/http checks the method and host only for HTTP/1.x.
	case !httpguts.ValidHeaderFieldName(r.Method):
		return BadRequest(errors.New("invalid method"))
	case !httpguts.ValidHostHeader(r.Host):
		return BadRequest(errors.New("invalid host"))
	case err != nil:
		return BadRequest(err)
	}
	for name := range r.Trailer {
		if !httpguts.ValidHeaderFieldName(name) {
			return BadRequest(fmt.Errorf("invalid trailer name %q", name))
		}
	}
	acceptsTrailers := httpguts.HeaderValuesContainsToken(r.Header["Te"], "trailers")
	expectsContinue := r.ProtoMajor == 1 && httpguts.HeaderValuesContainsToken(r.Header["Expect"], "100-continue")
	x.Request = httprule.Request{Method: r.Method, Host: cmp.Or(r.Host, "localhost"), Path: path, Query: query, Header: r.Header}
	x.Removed = removeHopByHop(r.Header)
	delete(r.Header, "Host")
	delete(r.Header, "Expect")
	removeClientCert(r.Header)
	removeClientCert(x.Removed)
	switch x.tunnelKind {
	case webSocket:
		x.restoreHeader("Connection", "Upgrade")
		x.restoreHeader("Upgrade", "websocket")
	case otherUpgrade:
		x.restoreHeader("Connection", "Upgrade")
		x.restoreHeader("Upgrade", strings.Join(x.Removed["Upgrade"], ", "))
	}
	if acceptsTrailers {
		x.restoreHeader("Te", "trailers")
	}
	if !isSmall(r.ContentLength) || len(r.Trailer) > 0 || expectsContinue {
		x.stream = newBodyStream(r, expectsContinue && r.ProtoMinor > 0, x.server.keptBytes)
		return nil
	}
	x.smallBody = make([]byte, r.ContentLength)
	if _, err := io.ReadFull(r.Body, x.smallBody); err != nil {
		return x.bodyError(err)
	}
	return nil
}

// restoreHeader forwards a hop-by-hop header that the next hop needs.
func (x *Exchange) restoreHeader(name, value string) {
	x.Header[name] = []string{value}
	delete(x.Removed, name)
}

func (x *Exchange) bodyError(err error) error {
	if x.in.Context().Err() != nil {
		return cmp.Or[error](x.Err(), &failure{clientClosed, err})
	}
	return cmp.Or(x.Err(), BadRequest(fmt.Errorf("read the request body: %w", err)))
}

// splitTarget returns the path and query of a request as the client wrote them, without the scheme and host of a URL.
func splitTarget(r *http.Request) (path, query string, err error) {
	target := r.RequestURI
	if target == "*" && r.Method == http.MethodOptions {
		return target, "", nil
	}
	if r.ProtoMajor == 1 && r.URL.Scheme != "" && r.URL.Host != "" {
		_, rest, _ := strings.Cut(target, "//")
		end := strings.IndexAny(rest+"/", "/?")
		target = "/" + strings.TrimPrefix(rest[end:], "/")
	}
	if err := CheckPath(target); err != nil {
		return "", "", err
	}
	if at := strings.IndexByte(target, '?'); at >= 0 {
		return target[:at], target[at:], nil
	}
	return target, "", nil
}

// CheckPath fails for a path that cannot be written in a request line.
func CheckPath(path string) error {
	if !strings.HasPrefix(path, "/") || strings.ContainsFunc(path, func(r rune) bool { return r <= ' ' || r == 0x7f }) {
		return errors.New("a path must start with a slash, and have no spaces or control characters")
	}
	return nil
}

// Redirect responds with status 307 and the request's current path and query.
func (x *Exchange) Redirect() {
	x.w.Header().Set("Location", x.Path+x.Query)
	x.writeHeader(http.StatusTemporaryRedirect)
}

// writeHeader sends the status and the headers in x.w.
func (x *Exchange) writeHeader(status int) {
	header := x.w.Header()
	// Where an HTTP/1.x body has not been read, the next request cannot be found.
	x.unread = x.in.ProtoMajor == 1 && x.stream != nil && !x.stream.complete()
	if x.unread || x.CloseConnection || x.server.draining.Load() {
		header.Set("Connection", "close") // GOAWAY in HTTP/2
	}
	if x.unread {
		http.NewResponseController(x.w).EnableFullDuplex()
	}
	if x.changeFailure != nil {
		x.changeFailure(header)
	}
	x.setMark(header)
	x.responded, x.Record.Status, x.Record.ResponseHeader = true, status, header
	x.Record.GRPCStatus = header.Get("Grpc-Status")
	x.w.WriteHeader(status)
}

// fail tells the client about an error, and reports whether that makes a complete response.
func (x *Exchange) fail(err error) (complete bool) {
	kind, header := kindOf(err), x.w.Header()
	x.failed, x.Record.Failure = kind, kind.reason
	text := err.Error()
	if x.Record.Inbound { // intentions and local addresses are not the caller's business
		text = cmp.Or(kind.text, text)
	}
	switch {
	case kind == clientClosed:
		return false
	case x.responded && (x.in.ProtoMajor != 2 || !isGRPC(header)):
		return false
	case x.responded:
		setGRPCStatus(header, http.TrailerPrefix, kind.grpcStatus, text)
		x.Record.GRPCStatus = kind.grpcStatus
	case isGRPC(x.in.Header):
		header.Set("Content-Type", "application/grpc")
		setGRPCStatus(header, "", kind.grpcStatus, text)
		status := http.StatusOK // as gRPC requires
		if x.Record.Inbound {   // the calling proxy ejects instances by this status, and replaces it
			status = kind.status
		}
		x.writeHeader(status)
		x.Record.Status = kind.status
	default:
		header.Set("Content-Type", "text/plain; charset=utf-8")
		header.Set("X-Content-Type-Options", "nosniff")
		x.writeHeader(kind.status)
		n, _ := io.WriteString(x.w, text)
		x.Record.BytesSent = int64(n)
	}
	return true
}

func (x *Exchange) finish() {
	x.unwatch()
	x.cancel(nil)
	x.timers.stop()
	x.endUpload()
	x.Record.BytesReceived = int64(len(x.smallBody))
	if x.stream != nil {
		x.Record.BytesReceived = x.stream.close()
	}
	x.Record.Duration = time.Since(x.Record.Start)
}

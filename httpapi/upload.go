package httpapi

import (
	"context"
	"errors"
	"io"
	"net/http"
	"time"

	"lictor/httpapi/listener"
	"lictor/internal/foundation/fairqueue"
	"lictor/internal/foundation/linger"
	"lictor/internal/foundation/retry"
	"lictor/internal/rpc"
)

// budgetCaller returns whose share of the memory budget a request uses.
func budgetCaller(r *http.Request) fairqueue.Caller {
	return rpc.Origin{Token: requestToken(r), Source: clientSource(r)}.Caller()
}

// uploadResolveTimeout limits the delay that uploadCaller adds while no server responds.
const uploadResolveTimeout = time.Second

// uploadCaller is budgetCaller for a request that is not authorized yet. All unknown tokens of an address get one share.
func (s *Server) uploadCaller(r *http.Request) fairqueue.Caller {
	caller := budgetCaller(r)
	if s.ACLs {
		ctx, cancel := context.WithTimeout(r.Context(), uploadResolveTimeout)
		defer cancel()
		if _, err := s.Resolve(ctx, caller.Token); err != nil {
			caller.Token = ""
		}
	}
	return caller
}

// handleWithinBudget runs a handler, and counts a large body as the handler reads it. HTTP/2 bodies must not wait, because they would
// fill the window that all requests of the connection share.
func (s *Server) handleWithinBudget(handle handler, w http.ResponseWriter, r *http.Request) (any, error) {
	if r.ProtoMajor == 1 && (r.ContentLength < 0 || r.ContentLength > fairqueue.FreeBytes) {
		r = r.WithContext(r.Context()) // net/http inspects the body of the original
		body := &countedBody{ReadCloser: r.Body, request: r, server: s}
		defer func() { body.upload.Release() }()
		r.Body = body
	}
	return handle(w, r)
}

// streamedBody returns the body for a handler that does not hold it in memory.
func streamedBody(r *http.Request) io.Reader {
	if body, ok := r.Body.(*countedBody); ok {
		return body.ReadCloser
	}
	return r.Body
}

const (
	// maxUploadWait limits an upload's wait for memory, because the unread body may hide that its client has disconnected.
	maxUploadWait = 5 * time.Minute
	// maxUncounted is how many bytes of a body are read before they are counted.
	maxUncounted = 64 << 10
)

var errNoUploadMemory = errors.New("slow clients hold the agent's memory for large requests; try again later")

// A countedBody counts the bytes received towards the memory budget. While it waits for memory, the rest stays in the socket.
type countedBody struct {
	io.ReadCloser
	request  *http.Request
	server   *Server
	received int
	mustWait bool
	upload   *fairqueue.Upload // nil until the body is known to be large
}

// Read waits before it reads, never after: the end of the body decides the write's place among its client's other writes.
func (b *countedBody) Read(p []byte) (int, error) {
	if b.mustWait {
		if err := b.wait(); err != nil {
			return 0, err
		}
	}
	if expected := max(int(b.request.ContentLength), b.received); b.upload == nil && expected > fairqueue.FreeBytes {
		b.upload = b.server.Views.Queue.Memory.Upload(b.server.uploadCaller(b.request), expected)
	}
	n, err := b.ReadCloser.Read(p[:min(len(p), maxUncounted)])
	b.received += n
	b.mustWait = b.upload != nil && !b.upload.TryGrow(b.received) && err == nil
	return n, err
}

// wait blocks until there is memory for the body. It fails if the client has closed, because its later writes wait for this one.
func (b *countedBody) wait() error {
	ctx, cancel := context.WithTimeout(b.request.Context(), maxUploadWait)
	defer cancel()
	go func() {
		defer cancel()
		for retry.Sleep(ctx, linger.Grace) == nil && !listener.ClientClosed(ctx) {
		}
	}()
	if b.upload.Wait(ctx) != nil {
		return errNoUploadMemory
	}
	return nil
}

// readFull reads size bytes. The buffer for a large body grows as that arrives, so a stalled client holds little memory.
func readFull(body io.Reader, size int) ([]byte, error) {
	var b []byte
	for len(b) < size {
		length := size
		if size > fairqueue.FreeBytes {
			length = min(size, max(2*len(b), maxUncounted))
		}
		next := make([]byte, length)
		if _, err := io.ReadFull(body, next[copy(next, b):]); err != nil {
			return nil, err
		}
		b = next
	}
	return b, nil
}

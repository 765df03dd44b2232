package httpapi

import (
	"context"
	"io"
	"net/http"
	"time"

	"lictor/internal/foundation/fairqueue"
	"lictor/internal/rpc"
)

// budgetCaller returns whose share of the memory budgets a request uses.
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

// handleWithinBudget runs a handler once there is memory for the request's body. Until then, the body stays in the socket.
func (s *Server) handleWithinBudget(handle handler, w http.ResponseWriter, r *http.Request) (any, error) {
	switch {
	case r.ProtoMajor > 1: // unread bodies would fill the window that all requests of the connection share
	case r.ContentLength < 0:
		r = r.WithContext(r.Context()) // net/http inspects the body of the original
		r.Body = &chunkedBody{ReadCloser: r.Body, request: r, server: s}
	case r.ContentLength > fairqueue.FreeBytes:
		size := min(r.ContentLength, max(maxBody, s.MaxValueSize, s.MaxTxnSize)) // a larger body is refused or streamed
		grant, err := s.Views.Queue.Uploads.Acquire(r.Context(), s.uploadCaller(r), int(size))
		if err != nil {
			return nil, err
		}
		defer grant.Release()
	}
	return handle(w, r)
}

// chunkedBodySize is the assumed size of a large body without a Content-Length.
const chunkedBodySize = 1 << 20

// A chunkedBody waits for a grant once it proves large, and holds it until the request ends.
type chunkedBody struct {
	io.ReadCloser
	request *http.Request
	server  *Server
	read    int64
	granted bool
}

func (b *chunkedBody) Read(p []byte) (int, error) {
	if b.read > fairqueue.FreeBytes && !b.granted {
		grant, err := b.server.Views.Queue.Uploads.Acquire(b.request.Context(), b.server.uploadCaller(b.request), chunkedBodySize)
		if err != nil {
			return 0, err
		}
		grant.ReleaseAfter(b.request.Context())
		b.granted = true
	}
	n, err := b.ReadCloser.Read(p)
	b.read += int64(n)
	return n, err
}

package httpapi

import (
	"fmt"
	"io"
	"net/http"
	"strconv"
	"strings"

	"lictor/internal/top"
)

// top handles GET /v1/operator/top.
func (h operatorHandler) top(_ http.ResponseWriter, r *http.Request) (any, error) {
	q := top.Query{Sort: parameters(r).Get("sort")}
	if text := parameters(r).Get("limit"); text != "" {
		var err error
		if q.Limit, err = strconv.Atoi(text); err != nil || q.Limit < 1 {
			return nil, badRequest(fmt.Sprintf("invalid limit %.40q: must be between 1 and %d", text, top.MaxLimit))
		}
	}
	return call(h.Server, r, top.Method, &q)
}

// A tracedRequest counts a request to a server's own HTTP API. It is the request's ResponseWriter.
type tracedRequest struct {
	http.ResponseWriter
	trace   *top.Trace
	request *http.Request // has trace as its context
	server  *Server
}

// startTrace returns the traced form of a request. The caller must call end.
func (s *Server) startTrace(w http.ResponseWriter, r *http.Request) *tracedRequest {
	trace := s.Meter.Start(r.Context(), clientSource(r), "")
	trace.AddBytes(len(r.URL.Path) + len(r.URL.RawQuery))
	r = r.WithContext(trace)
	if r.Body != nil && r.Body != http.NoBody {
		r.Body = tracedBody{r.Body, trace}
	}
	return &tracedRequest{w, trace, r, s}
}

func (t *tracedRequest) Write(b []byte) (int, error) {
	t.trace.AddBytes(len(b))
	return t.ResponseWriter.Write(b)
}

// Unwrap returns the underlying writer, for http.ResponseController.
func (t *tracedRequest) Unwrap() http.ResponseWriter { return t.ResponseWriter }

// end finishes the trace. A request that led to no RPC or query is named by its route, never by its path, which may hold a secret.
func (t *tracedRequest) end() {
	if r := t.request; !t.trace.Described() {
		operation := top.Refused
		if r.Pattern != "" {
			operation = "HTTP " + r.Pattern
		}
		r = t.server.withDefaultToken(r)
		write := r.Method == http.MethodPut || r.Method == http.MethodDelete
		var subject top.Subject
		if key, ok := strings.CutPrefix(r.URL.Path, "/v1/kv/"); ok {
			subject = top.KeySubject(key)
		}
		t.trace.Describe(operation, requestToken(r), write, subject)
	}
	t.trace.End()
}

type tracedBody struct {
	io.ReadCloser
	trace *top.Trace
}

func (b tracedBody) Read(p []byte) (int, error) {
	n, err := b.ReadCloser.Read(p)
	b.trace.AddBytes(n)
	return n, err
}

// Package inprocess calls the agent's HTTP API without a connection. ACLs, rate limits and the audit log apply as usual.
package inprocess

import (
	"bytes"
	"net/http"
)

// maxResponse limits a response, in bytes.
const maxResponse = 64 << 20

// A Client sends requests to Handler as if they came from RemoteAddr.
type Client struct {
	Handler    http.Handler
	Token      string // "" sends none
	RemoteAddr string
}

// Serve returns the whole response to r, which it modifies.
func (c Client) Serve(r *http.Request) *Response {
	r.RequestURI, r.RemoteAddr = r.URL.RequestURI(), c.RemoteAddr
	if c.Token != "" {
		r.Header.Set("X-Consul-Token", c.Token)
	}
	got := &Response{header: http.Header{}}
	c.Handler.ServeHTTP(got, r)
	got.WriteHeader(http.StatusOK)
	return got
}

// A Response is an http.ResponseWriter that buffers what it gets.
type Response struct {
	Status    int
	Body      bytes.Buffer
	Truncated bool // the body exceeded the limit

	header http.Header
}

// Header implements http.ResponseWriter.
func (r *Response) Header() http.Header { return r.header }

// WriteHeader implements http.ResponseWriter. Only the first call counts.
func (r *Response) WriteHeader(status int) {
	if r.Status == 0 {
		r.Status = status
	}
}

// Write implements http.ResponseWriter.
func (r *Response) Write(b []byte) (int, error) {
	r.Truncated = r.Truncated || r.Body.Len()+len(b) > maxResponse
	if r.Truncated {
		return len(b), nil
	}
	return r.Body.Write(b)
}

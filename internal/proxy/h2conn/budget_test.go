package h2conn

import (
	"bytes"
	"context"
	"io"
	"net"
	"net/http"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
)

// A pipeListener accepts the connections that are sent to it.
type pipeListener chan net.Conn

func (l pipeListener) Accept() (net.Conn, error) {
	if c, ok := <-l; ok {
		return c, nil
	}
	return nil, net.ErrClosed
}

func (l pipeListener) Close() error   { return nil }
func (l pipeListener) Addr() net.Addr { return &net.TCPAddr{} }

// connect joins a client and a server of net/http, both within the budget.
func connect(t *testing.T, budget *Budget, handler http.HandlerFunc) *http.ClientConn {
	config := &http.HTTP2Config{MaxReceiveBufferPerStream: testWindow, MaxReceiveBufferPerConnection: 1 << 30}
	protocols := new(http.Protocols)
	protocols.SetUnencryptedHTTP2(true)
	near, far := net.Pipe()
	listener := make(pipeListener, 1)
	listener <- budget.Accept(far)
	close(listener)
	go (&http.Server{Handler: handler, HTTP2: config, Protocols: protocols}).Serve(listener)
	dial := func(context.Context, string, string) (net.Conn, error) { return budget.Client(near), nil }
	client, err := (&http.Transport{DialContext: dial, HTTP2: config, Protocols: protocols}).NewClientConn(t.Context(), "http", "server:80")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { client.Close() })
	return client
}

// A transfer sends a body in one direction, and passes it to read.
type transfer func(body []byte, read func(io.Reader))

func downloads(t *testing.T, budget *Budget) transfer {
	bodies := make(chan []byte, 1)
	client := connect(t, budget, func(w http.ResponseWriter, _ *http.Request) { w.Write(<-bodies) })
	return func(body []byte, read func(io.Reader)) {
		bodies <- body
		r, _ := http.NewRequest(http.MethodGet, "http://server/", nil)
		res, err := client.RoundTrip(r)
		if err != nil {
			t.Error(err)
			return
		}
		defer res.Body.Close()
		read(res.Body)
	}
}

func uploads(t *testing.T, budget *Budget) transfer {
	readers := make(chan func(io.Reader), 1)
	client := connect(t, budget, func(_ http.ResponseWriter, r *http.Request) { (<-readers)(r.Body) })
	return func(body []byte, read func(io.Reader)) {
		readers <- read
		r, _ := http.NewRequest(http.MethodPost, "http://server/", bytes.NewReader(body))
		res, err := client.RoundTrip(r)
		if err != nil {
			t.Error(err)
			return
		}
		res.Body.Close()
	}
}

func TestBudgetLimitsStalledStreams(t *testing.T) {
	const limit, streams = 4 * testWindow, 30
	body := bytes.Repeat([]byte("0123456789"), testWindow/8)
	for name, open := range map[string]func(*testing.T, *Budget) transfer{"downloads": downloads, "uploads": uploads} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				budget := NewBudget(limit, testWindow)
				conns := []transfer{open(t, budget), open(t, budget)}
				var complete atomic.Int64
				readAll := func(r io.Reader) {
					if got, err := io.ReadAll(r); err == nil && bytes.Equal(got, body) {
						complete.Add(1)
					}
				}
				var wg sync.WaitGroup
				stall := func(n int) (resume func()) {
					resumed := make(chan struct{})
					for i := range n {
						wg.Go(func() {
							conns[i%2](body, func(r io.Reader) {
								<-resumed
								readAll(r)
							})
						})
						synctest.Wait()
					}
					return func() {
						close(resumed)
						wg.Wait()
						synctest.Wait()
					}
				}

				resume := stall(streams)
				if got := budget.usage(); got < limit || got > limit+testWindow+streams*smallWindow {
					t.Errorf("%d stalled streams buffer %d bytes, with a limit of %d", streams, got, limit)
				}
				conns[0](body, readAll) // is not blocked by them
				resume()
				if complete.Load() != streams+1 || budget.usage() != 0 {
					t.Errorf("%d of %d streams completed, and %d bytes are still counted", complete.Load(), streams+1, budget.usage())
				}

				resume = stall(1)
				if got := budget.usage(); got < testWindow-unreturnedBytes || got > testWindow {
					t.Errorf("afterwards a stream buffers %d bytes, want its full window", got)
				}
				resume()
			})
		})
	}
}

package forward

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"golang.org/x/net/http2"

	"lictor/internal/mesh/configentry"
	"lictor/internal/test/kit/testport"
)

func retryOn(retries uint32, conditions ...string) RetryPolicy {
	return NewRetryPolicy(&configentry.RouteDestination{NumRetries: retries, RetryOn: conditions})
}

func TestRetryConditions(t *testing.T) {
	status := func(code int, header ...string) *http.Response {
		res := &http.Response{StatusCode: code, Header: http.Header{}}
		if len(header) > 0 {
			res.Header.Set(header[0], header[1])
		}
		return res
	}
	all := strings.Fields("5xx cancelled connect-failure deadline-exceeded envoy-ratelimited gateway-error internal refused-stream reset " +
		"resource-exhausted retriable-4xx unavailable")
	for _, c := range []struct {
		res  *http.Response
		err  error
		want string
	}{
		{res: status(200)}, {res: status(404)}, {res: status(200, "Grpc-Status", "5")},
		{err: &failure{timedOut, io.EOF}}, {err: Denied(io.EOF)}, {err: Unavailable(io.EOF)},
		{res: status(500), want: "5xx"},
		{res: status(503), want: "5xx gateway-error"},
		{res: status(409), want: "retriable-4xx"},
		{res: status(429, "X-Envoy-Ratelimited", "true"), want: "envoy-ratelimited"},
		{res: status(200, "Grpc-Status", "1"), want: "cancelled"},
		{res: status(200, "Grpc-Status", "4"), want: "deadline-exceeded"},
		{res: status(200, "Grpc-Status", "8"), want: "resource-exhausted"},
		{res: status(200, "Grpc-Status", "13"), want: "internal"},
		{res: status(200, "Grpc-Status", "14"), want: "unavailable"},
		{res: status(502, "Grpc-Status", "14"), err: &failure{lostResponse, io.EOF}, want: "5xx gateway-error reset unavailable"},
		{res: status(504), err: &failure{timedOut, io.EOF}, want: "5xx gateway-error"},
		{err: io.EOF, want: "5xx gateway-error reset"},
		{err: &failure{refusedStream, io.EOF}, want: "5xx gateway-error refused-stream reset"},
		{err: &failure{connectFailure, io.EOF}, want: "5xx connect-failure gateway-error reset"},
	} {
		var got []string
		for _, condition := range all {
			if policy := retryOn(1, condition); policy.allows(outcome{c.res, c.err}) {
				got = append(got, condition)
			}
		}
		expect(t, fmt.Sprint(c.res, c.err), strings.Join(got, " "), c.want)
	}
	expect(t, "retries without conditions", retryOn(3).retries, 0)
	expect(t, "retries without a number", retryOn(0, "5xx").retries, 1)
}

func TestRetriesResendTheBody(t *testing.T) {
	eachVersion(t, func(t *testing.T, client *http.Client, protocol string) {
		var calls atomic.Int32
		addr := service(t, func(w http.ResponseWriter, r *http.Request) {
			body, _ := io.ReadAll(r.Body)
			switch calls.Add(1) {
			case 1:
				w.WriteHeader(http.StatusServiceUnavailable)
			case 2:
				panic(http.ErrAbortHandler)
			}
			w.Write(body)
		})
		for _, c := range []struct {
			policy              RetryPolicy
			size, status, calls int
		}{
			{RetryPolicy{}, 10, 503, 1}, {retryOn(5, "reset"), 10, 503, 1}, {retryOn(1, "5xx"), 10, 502, 2},
			{retryOn(5, "5xx"), 10, 200, 3}, {retryOn(5, "5xx"), keptForRetry, 200, 3}, {retryOn(5, "5xx"), 2 * keptForRetry, 503, 1},
		} {
			p := newTestProxy(t, Route{Protocol: protocol, Retry: c.policy}, addr)
			body := strings.Repeat("0123456", c.size)[:c.size]
			for _, reader := range []io.Reader{strings.NewReader(body), unsized(body)} {
				calls.Store(0)
				res, got := fetch(t, client, p.request("POST", "/", reader))
				expect(t, fmt.Sprint("status and calls of ", c), [2]int{res.StatusCode, int(calls.Load())}, [2]int{c.status, c.calls})
				if c.status != 502 {
					expect(t, "body", got, body)
				}
				receive(t, p.records)
				expect(t, "bytes still kept", p.keptBytes.Load(), 0)
			}
		}
	})
}

func TestBodiesAreNotKeptOverTheTotalLimit(t *testing.T) {
	p := newTestProxy(t, Route{Protocol: "http", Retry: retryOn(5, "5xx")}, service(t, func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		http.Error(w, string(body), http.StatusInternalServerError)
	}))
	p.keptBytes.Store(maxKeptBytes)
	body := strings.Repeat("x", 4*len(copyBuffer{}))
	_, got := fetch(t, newClient(t, false), p.request("POST", "/", unsized(body)))
	expect(t, "body", got, body+"\n")
	expect(t, "attempts", receive(t, p.records).Attempts, 1)
}

// The receiving proxy reads a small body before it connects, so it confirms nothing.
func TestSmallBodyIsNotHeldOverTheTotalLimit(t *testing.T) {
	p := caller(t, Route{Protocol: "http"}, service(t, countBody))
	p.keptBytes.Store(maxKeptBytes)
	c := p.connect(t)
	c.send("POST / HTTP/1.1\nHost: h\nContent-Length: 2\nExpect: 100-continue\n\na")
	expect(t, "first response", strings.HasPrefix(c.head(), "HTTP/1.1 100 "), true)
	stream := p.current.Load().stream
	stream.mu.Lock()
	for stream.received == 0 {
		stream.changed.Wait()
	}
	stream.mu.Unlock()
	c.send("b")
	expect(t, "second response", strings.HasPrefix(c.head(), "HTTP/1.1 200 "), true)
}

func TestRetryWhileClientSendsNothing(t *testing.T) {
	eachVersion(t, func(t *testing.T, client *http.Client, protocol string) {
		var calls atomic.Int32
		p := newTestProxy(t, Route{Protocol: protocol, Retry: retryOn(1, "reset")}, service(t, func(w http.ResponseWriter, r *http.Request) {
			if calls.Add(1) == 1 {
				crash(w)
			}
			echoLines(w, r)
		}))
		openStream(t, p, client, "text/plain")
	})
}

// http.Transport would resend this GET, because it was idempotent and its connection had been used before.
func TestSentRequestIsNotRetriedWithoutPolicy(t *testing.T) {
	eachVersion(t, func(t *testing.T, client *http.Client, protocol string) {
		var calls atomic.Int32
		addr := service(t, func(http.ResponseWriter, *http.Request) {
			if calls.Add(1) == 2 {
				panic(http.ErrAbortHandler)
			}
		})
		p := newTestProxy(t, Route{Protocol: protocol}, addr, addr)
		for _, want := range []int{200, 502} {
			res, _ := fetch(t, client, p.request("GET", "/", nil))
			expect(t, "status", res.StatusCode, want)
		}
		expect(t, "calls", calls.Load(), 2)
	})
}

func TestUnsentRequestGoesToNextInstance(t *testing.T) {
	eachVersion(t, func(t *testing.T, client *http.Client, protocol string) {
		echo := service(t, func(w http.ResponseWriter, r *http.Request) { w.Write(must(io.ReadAll(r.Body))) })
		body := strings.Repeat("x", 2*keptForRetry)
		_, got := fetch(t, client, newTestProxy(t, Route{Protocol: protocol}, testport.Addr(t), echo).request("POST", "/", unsized(body)))
		expect(t, "body", got, body)

		p := newTestProxy(t, Route{Protocol: protocol}, testport.Addr(t))
		res, _ := fetch(t, client, p.request("GET", "/", nil))
		expect(t, "status", res.StatusCode, 503)
		expect(t, "failure", receive(t, p.records).Failure, "connect_failure")
	})
}

func TestIdleConnectionsAreReusedOnlyIfSilent(t *testing.T) {
	conns := make(chan rawConn, 10)
	p := newTestProxy(t, Route{Protocol: "http"}, listen(t, func(conn net.Conn) {
		c := newRawConn(conn)
		conns <- c
		for c.head() != "" {
			c.send("HTTP/1.1 204 No Content\n\n")
		}
	}))
	client := newClient(t, false)
	post := func() {
		res, _ := fetch(t, client, p.request("POST", "/", nil))
		expect(t, "status", res.StatusCode, 204)
	}
	post()
	post()
	expect(t, "connections", len(conns), 1)
	receive(t, conns).Close()
	post()
	receive(t, conns).send("HTTP/1.1 408 Request Timeout\n\n")
	post()
	last := receive(t, conns)
	p.pools[0].Retire()
	post()
	for _, c := range []rawConn{last, receive(t, conns)} {
		if _, err := c.Read(make([]byte, 1)); !errors.Is(err, io.EOF) {
			t.Errorf("a retired pool's connection: got %v", err)
		}
	}
}

// This also checks the text by which net/http reports GOAWAY.
func TestUnprocessedStreamIsResent(t *testing.T) {
	for name, decline := range map[string]func(*http2.Framer, uint32) error{
		"GOAWAY":         func(f *http2.Framer, _ uint32) error { return f.WriteGoAway(0, http2.ErrCodeNo, nil) },
		"REFUSED_STREAM": func(f *http2.Framer, id uint32) error { return f.WriteRSTStream(id, http2.ErrCodeRefusedStream) },
	} {
		var declined atomic.Bool
		p := newTestProxy(t, Route{Protocol: "grpc"}, listen(t, func(conn net.Conn) {
			defer conn.Close()
			io.CopyN(io.Discard, conn, int64(len(http2.ClientPreface)))
			framer := http2.NewFramer(conn, conn)
			framer.WriteSettings()
			for frame, err := framer.ReadFrame(); err == nil; frame, err = framer.ReadFrame() {
				switch data, ok := frame.(*http2.DataFrame); {
				case !ok || len(data.Data()) == 0:
				case declined.CompareAndSwap(false, true):
					decline(framer, data.StreamID)
				default:
					framer.WriteHeaders(http2.HeadersFrameParam{StreamID: data.StreamID, BlockFragment: []byte{0x88}, EndHeaders: true}) // status 200
					framer.WriteData(data.StreamID, true, data.Data())
				}
			}
		}))
		_, got := fetch(t, newClient(t, true), p.request("POST", "/", unsized("call")))
		expect(t, name, got, "call")
	}
}

func TestServiceWithoutHTTP2GetsHTTP1(t *testing.T) {
	addr, _ := rawService(t, "HTTP/1.1 202 Accepted\nContent-Length: 0\n\n")
	res, _ := fetch(t, newClient(t, true), newTestProxy(t, Route{Protocol: "http2"}, addr).request("GET", "/", nil))
	expect(t, "status", res.StatusCode, 202)
}

func TestTimeouts(t *testing.T) {
	const timeout = 20 * time.Millisecond
	eachVersion(t, func(t *testing.T, client *http.Client, protocol string) {
		hangs := service(t, func(_ http.ResponseWriter, r *http.Request) {
			io.Copy(io.Discard, r.Body)
			<-r.Context().Done()
		})
		for _, route := range []Route{{RequestTimeout: timeout, Retry: retryOn(100, "5xx")}, {IdleTimeout: timeout}} {
			route.Protocol = protocol
			for _, body := range []io.Reader{nil, unsized("x")} {
				res, _ := fetch(t, client, newTestProxy(t, route, hangs).request("POST", "/", body))
				expect(t, "status", res.StatusCode, 504)
			}
		}

		p := newTestProxy(t, Route{Protocol: protocol, RequestTimeout: time.Nanosecond}, service(t, echoLines))
		openStream(t, p, client, "text/plain") // the time to send a request does not count
	})
}

func TestLimits(t *testing.T) {
	for _, c := range []struct {
		limits             Limits
		protocol           string
		running, succeeded int
	}{
		{Limits{MaxConcurrentRequests: 2}, "http", 2, 2},
		{Limits{MaxConcurrentRequests: 2, MaxConnections: 1}, "http2", 2, 2},
		{Limits{MaxConnections: 1, MaxPendingRequests: 2}, "http", 1, 3},
	} {
		const requests = 5
		started, finish, statuses := make(chan bool, requests), make(chan bool), make(chan int, requests)
		limiter := NewLimiter(c.limits)
		p := newTestProxy(t, Route{Protocol: c.protocol}, service(t, func(http.ResponseWriter, *http.Request) {
			started <- true
			<-finish
		}))
		p.limiter = limiter
		client := newClient(t, false)
		for range requests {
			go func() { statuses <- must(client.Do(p.request("GET", "/", nil))).StatusCode }()
		}
		for range requests - c.succeeded {
			expect(t, "status over the limit", receive(t, statuses), 503)
		}
		for range c.running {
			receive(t, started)
		}
		expect(t, "further requests", len(started), 0)
		close(finish)
		for range c.succeeded {
			expect(t, "status", receive(t, statuses), 200)
		}
		expect(t, "requests still counted", limiter.active.Load()+limiter.pending.Load(), 0)
	}
}

func TestDrainAsksClientsToLeave(t *testing.T) {
	p := newTestProxy(t, Route{Protocol: "http"}, service(t, func(http.ResponseWriter, *http.Request) {}))
	client := newClient(t, false)
	ctx, cancel := context.WithCancel(t.Context())
	fetch(t, client, p.request("POST", "/", nil))
	cancel() // before idle connections are closed
	p.Drain(ctx, time.Hour)
	res, _ := fetch(t, client, p.request("POST", "/", nil))
	expect(t, "status", res.StatusCode, 200)
	expect(t, "Connection: close", res.Close, true)
}

func TestServiceThatClosesAfterRespondingGetsTimeToDoSo(t *testing.T) {
	conns := make(chan net.Conn, 10)
	pool := newTestProxy(t, Route{}, listen(t, func(conn net.Conn) { conns <- conn })).pools[0]
	get := func() *http1Conn {
		return must(pool.getHTTP1(&Exchange{ctx: t.Context(), server: &Server{ctx: t.Context()}}))
	}
	justUsed := func(c *http1Conn) {
		pool.putIdle(c)
		c.idleSince = time.Now().Add(time.Hour)
	}
	first := get()
	justUsed(first)
	expect(t, "reused at once", get() == first, true)

	justUsed(first)
	receive(t, conns).Close()
	second := get()
	justUsed(second)
	third := get()
	defer third.Close()
	expect(t, "reused at once after an early close", third == second, false)
	second.idleSince = time.Now().Add(-settleTime)
	expect(t, "reused later", get() == second, true)
	second.Close()
}

func TestConnectionAttemptOutlastsItsClient(t *testing.T) {
	for _, protocol := range []string{"http", "http2"} {
		for _, reachable := range []bool{false, true} {
			t.Run(fmt.Sprint(protocol, " reachable ", reachable), func(t *testing.T) {
				var requests atomic.Int64
				addr := service(t, func(http.ResponseWriter, *http.Request) { requests.Add(1) })
				clientCtx, leave := context.WithCancel(t.Context())
				defer leave()
				p := newTestProxy(t, Route{Protocol: protocol})
				var dials atomic.Int64
				p.pools = []*Pool{NewPool(addr, patience, func(ctx context.Context, _ bool) (net.Conn, error) {
					if dials.Add(1) == 1 {
						leave()
						<-p.current.Load().Context().Done()
					}
					if !reachable {
						return nil, context.DeadlineExceeded
					}
					return new(net.Dialer).DialContext(ctx, "tcp", addr)
				})}
				t.Cleanup(p.pools[0].Retire)
				client := newClient(t, true)
				_, err := client.Do(p.request("POST", "/", nil).WithContext(clientCtx))
				expect(t, "the client left", errors.Is(err, context.Canceled), true)
				expect(t, "failure", receive(t, p.records).Failure, "client_closed")
				if !reachable {
					expect(t, "reported as failed", receive(t, p.reports), Failed)
					return
				}
				expect(t, "verdict", receive(t, p.reports), Inconclusive)
				fetch(t, client, p.request("POST", "/", nil))
				expect(t, "requests", requests.Load(), 1)
				expect(t, "dials", dials.Load(), 1)
			})
		}
	}
}

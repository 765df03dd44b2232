package forward

import (
	"bytes"
	"context"
	"crypto/tls"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"golang.org/x/net/http2"

	"lictor/internal/test/kit/testport"
)

// A negotiatedConn stands in for a TLS connection.
type negotiatedConn struct {
	*net.TCPConn
	protocol string
}

func (c negotiatedConn) NetConn() net.Conn { return c.TCPConn }
func (c negotiatedConn) ConnectionState() tls.ConnectionState {
	return tls.ConnectionState{NegotiatedProtocol: c.protocol}
}

// dialAs adds an instance whose connections have negotiated a protocol.
func (p *testProxy) dialAs(t *testing.T, protocol, addr string) *Pool {
	pool := NewPool(addr, patience, func(ctx context.Context, _ bool) (net.Conn, error) {
		conn, err := new(net.Dialer).DialContext(ctx, "tcp", addr)
		if err != nil {
			return nil, err
		}
		return negotiatedConn{conn.(*net.TCPConn), protocol}, nil
	})
	t.Cleanup(pool.Retire)
	p.pools = append(p.pools, pool)
	return pool
}

type inboundHandler struct{ *testProxy }

func (inboundHandler) Begin(x *Exchange) { x.Record.Inbound = true }

// receiver starts a receiving proxy in front of an application, and returns the function that gives it a connection.
func receiver(t *testing.T, route Route, app string) func(net.Conn) {
	p := newTestProxy(t, route, app)
	return func(conn net.Conn) { p.Server.Serve(negotiatedConn{conn.(*net.TCPConn), ALPN}, inboundHandler{p}) }
}

// caller starts a calling proxy, and a receiving one for each application.
func caller(t *testing.T, route Route, apps ...string) *testProxy {
	p := newTestProxy(t, route)
	for _, app := range apps {
		p.dialAs(t, ALPN, listen(t, receiver(t, Route{Protocol: route.Protocol}, app)))
	}
	return p
}

func countBody(w http.ResponseWriter, r *http.Request) {
	n, _ := io.Copy(io.Discard, r.Body)
	fmt.Fprint(w, n)
}

func (p *testProxy) grpcRequest(target string) *http.Request {
	r := p.request("POST", target, unsized("x"))
	r.Header.Set("Content-Type", "application/grpc")
	return r
}

func TestStoppedApplicationCostsNoRequest(t *testing.T) {
	eachVersion(t, func(t *testing.T, client *http.Client, protocol string) {
		p := caller(t, Route{Protocol: protocol}, testport.Addr(t), testport.Addr(t), service(t, countBody))
		for _, size := range []int{0, 10, 2 * keptForResend, 8 * keptForRetry} {
			for _, body := range []io.Reader{bytes.NewReader(make([]byte, size)), unsized(strings.Repeat("x", size))} {
				_, got := fetch(t, client, p.request("POST", "/", body))
				expect(t, "bytes received", got, fmt.Sprint(size))
				for _, want := range []Verdict{AppUnreachable, AppUnreachable, Answered} {
					expect(t, "verdict", receive(t, p.reports), want)
				}
			}
		}
	})
}

func TestReceiversFailureReachesTheClient(t *testing.T) {
	eachVersion(t, func(t *testing.T, client *http.Client, protocol string) {
		p := caller(t, Route{Protocol: protocol, ChangeResponse: func(h http.Header) { h.Set("Changed", "yes") }}, testport.Addr(t))
		res, body := fetch(t, client, p.request("GET", "/", nil))
		expect(t, "response", fmt.Sprint(res.StatusCode, " ", body), "503 cannot connect to the service")
		expect(t, "headers", res.Header.Get("Changed")+res.Header.Get(failureHeader), "yes")
		expect(t, "failure", receive(t, p.records).Failure, "connect_failure")

		res, _ = fetch(t, client, p.grpcRequest("/"))
		expect(t, "gRPC", fmt.Sprint(res.StatusCode, " ", res.Header.Get("Grpc-Status")), "200 14")
		expect(t, "recorded status", receive(t, p.records).Status, 503)
	})
}

func TestResetBehindAReceiverFollowsTheRoute(t *testing.T) {
	eachVersion(t, func(t *testing.T, client *http.Client, protocol string) {
		var calls atomic.Int32
		app := service(t, func(http.ResponseWriter, *http.Request) {
			if calls.Add(1) == 1 {
				panic(http.ErrAbortHandler)
			}
		})
		for condition, want := range map[string]string{"connect-failure": "502 1", "reset": "200 2"} {
			calls.Store(0)
			res, _ := fetch(t, client, caller(t, Route{Protocol: protocol, Retry: retryOn(1, condition)}, app, app).request("POST", "/", nil))
			expect(t, "status and calls with "+condition, fmt.Sprint(res.StatusCode, calls.Load()), want)
		}
	})
}

func TestApplicationCannotForgeAMark(t *testing.T) {
	eachVersion(t, func(t *testing.T, client *http.Client, protocol string) {
		var calls atomic.Int32
		app := service(t, func(w http.ResponseWriter, _ *http.Request) {
			calls.Add(1)
			w.Header().Set(failureHeader, "connect_failure")
			http.Error(w, "busy", http.StatusServiceUnavailable)
		})
		older := newTestProxy(t, Route{Protocol: protocol})
		older.dialAs(t, "", app)
		older.dialAs(t, "", app)
		for _, p := range []*testProxy{older, caller(t, Route{Protocol: protocol}, app, app)} {
			calls.Store(0)
			_, body := fetch(t, client, p.request("POST", "/", nil))
			expect(t, "body and calls", fmt.Sprint(body, calls.Load()), "busy\n1")
		}
	})
}

func TestGatewayConnectionToStoppedApplicationIsReplaced(t *testing.T) {
	eachVersion(t, func(t *testing.T, client *http.Client, protocol string) {
		route := Route{Protocol: protocol}
		behind := []func(net.Conn){receiver(t, route, testport.Addr(t)), receiver(t, route, service(t, countBody))}
		var connections atomic.Int32
		p := newTestProxy(t, route)
		gateway := p.dialAs(t, ALPN, listen(t, func(conn net.Conn) { behind[min(connections.Add(1)-1, 1)](conn) }))
		gateway.Gateway, p.pools = true, []*Pool{gateway, gateway}
		res, _ := fetch(t, client, p.request("GET", "/", nil))
		expect(t, "status", res.StatusCode, 200)
	})
}

func TestVerdicts(t *testing.T) {
	started := make(chan bool, 1)
	p := caller(t, Route{Protocol: "grpc"}, service(t, func(w http.ResponseWriter, r *http.Request) {
		io.Copy(io.Discard, r.Body)
		switch where, status, _ := strings.Cut(r.URL.Path[1:], "/"); where {
		case "header":
			w.Header().Set("Grpc-Status", status)
		case "trailer":
			io.WriteString(w, "data")
			http.NewResponseController(w).Flush()
			w.Header().Set(http.TrailerPrefix+"Grpc-Status", status)
		default:
			started <- true
			<-r.Context().Done()
		}
	}))
	client := newClient(t, true)
	for target, want := range map[string]Verdict{"/header/14": Failed, "/trailer/13": Failed, "/header/5": Answered, "/trailer/0": Answered} {
		fetch(t, client, p.grpcRequest(target))
		expect(t, target, receive(t, p.reports), want)
	}
	ctx, leave := context.WithCancel(t.Context())
	go client.Do(p.grpcRequest("/hang").WithContext(ctx))
	receive(t, started)
	leave()
	expect(t, "a client that gave up", receive(t, p.reports), Abandoned)
}

func TestClosedConnectionMayBeADenial(t *testing.T) {
	eachVersion(t, func(t *testing.T, client *http.Client, protocol string) {
		for negotiated, want := range map[string]Verdict{"": MaybeDenied, "http/1.1": Failed} {
			p := newTestProxy(t, Route{Protocol: protocol})
			p.dialAs(t, negotiated, listen(t, func(conn net.Conn) { conn.Close() }))
			fetch(t, client, p.request("GET", "/", nil))
			expect(t, "verdict with ALPN "+negotiated, receive(t, p.reports), want)
		}
	})
}

func TestHeadersOverTheApplicationsLimit(t *testing.T) {
	p := caller(t, Route{Protocol: "grpc"}, listen(t, func(conn net.Conn) {
		defer conn.Close()
		http2.NewFramer(conn, conn).WriteSettings(http2.Setting{ID: http2.SettingMaxHeaderListSize, Val: 1024})
		io.Copy(io.Discard, conn)
	}))
	r := p.grpcRequest("/")
	r.Header.Set("Large", strings.Repeat("x", 2048))
	res, _ := fetch(t, newClient(t, true), r)
	expect(t, "gRPC status", res.Header.Get("Grpc-Status"), "8")
	expect(t, "verdict", receive(t, p.reports), Inconclusive)
}

func TestRetryBudget(t *testing.T) {
	l := NewLimiter(Limits{})
	available := func() (n int) {
		for l.startRetry() {
			n++
		}
		for range n {
			l.endRetry()
		}
		return n
	}
	request := func(times int) {
		for range times {
			x := &Exchange{}
			must(x.Admit(l))
			x.releaseLimiter()
		}
	}
	expect(t, "at the start", available(), 23)
	expect(t, "without credit", available(), 3)
	request(50)
	expect(t, "after 50 requests", available(), 13)
	request(5000)
	expect(t, "at most", available(), 103)

	p := newTestProxy(t, Route{Protocol: "http", Retry: retryOn(3, "5xx")}, service(t, func(w http.ResponseWriter, _ *http.Request) {
		w.WriteHeader(http.StatusServiceUnavailable)
	}))
	for p.limiter.startRetry() {
	}
	fetch(t, newClient(t, false), p.request("GET", "/", nil))
	record := receive(t, p.records)
	expect(t, "status, attempts and refusal", fmt.Sprint(record.Status, record.Attempts, record.RetryRefused), "503 1 true")
}

func TestKeepAliveTimeoutEndsReuse(t *testing.T) {
	for value, want := range map[string]time.Duration{
		"": 0, "timeout=x": 0, "timeout=1": time.Second / 2, "max=9, Timeout = 5": 4 * time.Second, "timeout=99999999999999": 0,
	} {
		expect(t, value, keepAliveLimit(http.Header{"Keep-Alive": {value}}), want)
	}
	addr, _ := rawService(t, "HTTP/1.1 204 No Content\nKeep-Alive: timeout=3600\n\n")
	p := newTestProxy(t, Route{Protocol: "http"}, addr)
	client, pool := newClient(t, false), p.pools[0]
	usedAfter := func(idle time.Duration) *http1Conn {
		fetch(t, client, p.request("GET", "/", nil))
		receive(t, p.records)
		pool.mu.Lock()
		defer pool.mu.Unlock()
		pool.idle[0].idleSince = time.Now().Add(-idle)
		return pool.idle[0]
	}
	first := usedAfter(0)
	expect(t, "reused", usedAfter(3599*time.Second) == first, true)
	expect(t, "reused near the timeout", usedAfter(0) == first, false)
}

func TestRejectedUploadGetsItsResponse(t *testing.T) {
	for _, protocol := range []string{"http", "http2"} {
		c := caller(t, Route{Protocol: protocol}, listen(t, func(conn net.Conn) {
			defer conn.Close()
			c := newRawConn(conn)
			c.head()
			c.send("HTTP/1.1 413 Too Large\nContent-Length: 0\nConnection: close\n\n")
			io.Copy(io.Discard, c)
		})).connect(t)
		const size = 32 << 20
		c.send(fmt.Sprintf("POST / HTTP/1.1\nHost: h\nContent-Length: %d\n\n", size))
		if _, err := c.Write(make([]byte, size)); err != nil {
			t.Errorf("upload over %s: %v", protocol, err)
		}
		expect(t, "status", strings.HasPrefix(c.head(), "HTTP/1.1 413 "), true)
	}
}

func TestRequestsToADepartedInstance(t *testing.T) {
	for _, c := range []struct {
		dialErr         error
		departed, ended bool
	}{
		{context.DeadlineExceeded, false, false},
		{syscall.ECONNREFUSED, true, false}, // a proxy that drains
		{context.DeadlineExceeded, true, true},
		{os.ErrDeadlineExceeded, true, true}, // the socket's deadline can pass before the context's
		{syscall.EHOSTUNREACH, true, true},
	} {
		synctest.Test(t, func(t *testing.T) {
			pool := NewPool("instance", time.Second, func(ctx context.Context, _ bool) (net.Conn, error) {
				err := &net.OpError{Op: "dial", Err: c.dialErr}
				if err.Timeout() {
					<-ctx.Done()
				}
				return nil, err
			})
			pool.Departed = new(atomic.Bool)
			socket, _ := net.Pipe()
			conn := &http1Conn{socket: socket, pool: pool}
			conn.setBusy(true)
			pool.Retire() // as after a certificate rotation, long before the instance leaves
			time.Sleep(time.Hour)
			pool.Departed.Store(c.departed)
			time.Sleep(30 * time.Second)
			expect(t, fmt.Sprintf("ended in %+v", c), socket.SetDeadline(time.Time{}) != nil, c.ended)
			reason := pool.requestError(net.ErrClosed).err.Error()
			expect(t, "departure named in "+reason, strings.Contains(reason, "no longer a healthy instance"), c.ended)
			conn.setBusy(false)
			time.Sleep(time.Minute)
		})
	}
}

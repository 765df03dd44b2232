package forward

import (
	"bufio"
	"context"
	"errors"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"lictor/internal/proxy/observe"
)

const patience = 30 * time.Second

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

// A testProxy forwards every request to the first of its pools that it can connect to.
type testProxy struct {
	*Server
	addr    string
	route   Route
	pools   []*Pool
	current atomic.Pointer[Exchange]
	records chan observe.Request
	closed  chan error
	limiter *Limiter
	other   Relay
	reports chan Verdict
}

func newTestProxy(t *testing.T, route Route, services ...string) *testProxy {
	p := &testProxy{Server: NewServer(t.Context(), slog.New(slog.DiscardHandler)), route: route}
	p.records, p.closed = make(chan observe.Request, 1), make(chan error, 1)
	p.reports, p.limiter = make(chan Verdict, 16), NewLimiter(Limits{})
	t.Cleanup(p.Close)
	for _, addr := range services {
		pool := NewPool(addr, patience, func(ctx context.Context, _ bool) (net.Conn, error) {
			return new(net.Dialer).DialContext(ctx, "tcp", addr)
		})
		t.Cleanup(pool.Retire)
		p.pools = append(p.pools, pool)
	}
	p.addr = listen(t, func(conn net.Conn) { p.Server.Serve(conn, p) })
	return p
}

func offer[T any](c chan T, value T) {
	select {
	case c <- value:
	default:
	}
}

func (p *testProxy) Begin(x *Exchange) { p.current.Store(x) }
func (p *testProxy) Serve(x *Exchange) error {
	return x.Forward(p.route, &inOrder{testProxy: p, exchange: x})
}
func (p *testProxy) End(x *Exchange, _ error) { offer(p.records, x.Record) }
func (p *testProxy) OtherProtocol() Relay     { return p.other }
func (p *testProxy) Closed(err error)         { offer(p.closed, err) }

type inOrder struct {
	*testProxy
	exchange *Exchange
	next     int
}

func (o *inOrder) Next(first bool) (*Pool, error) {
	if first {
		o.next = 0
	}
	if o.next == len(o.pools) {
		return nil, Unavailable(errors.New("none left"))
	}
	if _, err := o.exchange.Admit(o.limiter); err != nil {
		return nil, err
	}
	o.next++
	return o.pools[o.next-1], nil
}

func (o *inOrder) Report(verdict Verdict) { offer(o.reports, verdict) }

func listen(t *testing.T, handle func(net.Conn)) string {
	l := must(net.Listen("tcp", "127.0.0.1:0"))
	t.Cleanup(func() { l.Close() })
	go func() {
		for {
			conn, err := l.Accept()
			if err != nil {
				return
			}
			go handle(conn)
		}
	}()
	return l.Addr().String()
}

// service starts an application that speaks both versions of HTTP.
func service(t *testing.T, handler http.HandlerFunc) string {
	s := httptest.NewUnstartedServer(handler)
	s.Config.Protocols = new(http.Protocols)
	s.Config.Protocols.SetHTTP1(true)
	s.Config.Protocols.SetUnencryptedHTTP2(true)
	s.Start()
	t.Cleanup(func() { s.Config.Close() })
	return s.Listener.Addr().String()
}

func newClient(t *testing.T, http2 bool) *http.Client {
	transport := &http.Transport{Protocols: new(http.Protocols), DisableCompression: true}
	transport.Protocols.SetHTTP1(!http2)
	transport.Protocols.SetUnencryptedHTTP2(http2)
	t.Cleanup(transport.CloseIdleConnections)
	return &http.Client{Transport: transport, Timeout: patience}
}

// eachVersion runs a test with both versions on the client's side and on the service's.
func eachVersion(t *testing.T, test func(t *testing.T, client *http.Client, protocol string)) {
	for name, http2 := range map[string]bool{"HTTP1": false, "HTTP2": true} {
		for _, protocol := range []string{"http", "http2"} {
			t.Run(name+" to "+protocol, func(t *testing.T) {
				t.Parallel()
				test(t, newClient(t, http2), protocol)
			})
		}
	}
}

func (p *testProxy) request(method, target string, body io.Reader) *http.Request {
	return must(http.NewRequest(method, "http://"+p.addr+target, body))
}

func fetch(t *testing.T, client *http.Client, r *http.Request) (*http.Response, string) {
	t.Helper()
	res, err := client.Do(r)
	if err != nil {
		t.Fatal(err)
	}
	defer res.Body.Close()
	body, err := io.ReadAll(res.Body)
	if err != nil {
		t.Fatal(err)
	}
	return res, string(body)
}

// unsized hides a body's length, so that it is streamed.
func unsized(body string) io.Reader { return io.MultiReader(strings.NewReader(body)) }

// A rawConn sends and reads HTTP/1.1 as text.
type rawConn struct {
	net.Conn
	reader *bufio.Reader
}

func newRawConn(conn net.Conn) rawConn {
	conn.SetDeadline(time.Now().Add(patience))
	return rawConn{conn, bufio.NewReader(conn)}
}

func (p *testProxy) connect(t *testing.T) rawConn {
	conn := must(net.Dial("tcp", p.addr))
	t.Cleanup(func() { conn.Close() })
	return newRawConn(conn)
}

func (c rawConn) send(text string) { io.WriteString(c, strings.ReplaceAll(text, "\n", "\r\n")) }

// head reads up to the first empty line, or returns "" if the connection ends first.
func (c rawConn) head() (text string) {
	for {
		line, err := c.reader.ReadString('\n')
		if err != nil {
			return ""
		}
		if line == "\r\n" {
			return text
		}
		text += strings.TrimSuffix(line, "\r\n") + "\n"
	}
}

// rawService answers each request without a body with the same text, and passes on what it received.
func rawService(t *testing.T, response string) (addr string, received chan string) {
	received = make(chan string, 100)
	return listen(t, func(conn net.Conn) {
		defer conn.Close()
		c := newRawConn(conn)
		for head := c.head(); head != ""; head = c.head() {
			received <- head
			c.send(response)
		}
	}), received
}

func receive[T any](t *testing.T, c <-chan T) (value T) {
	t.Helper()
	select {
	case value = <-c:
	case <-time.After(patience):
		t.Fatal("timed out")
	}
	return value
}

func expect[T comparable](t *testing.T, what string, got, want T) {
	t.Helper()
	if got != want {
		t.Errorf("%s: got %.300v, want %.300v", what, got, want)
	}
}

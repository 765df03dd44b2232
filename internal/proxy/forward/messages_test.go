package forward

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptrace"
	"net/textproto"
	"os"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"lictor/internal/test/kit/tier"
)

func TestRequestHeadIsForwarded(t *testing.T) {
	addr, received := rawService(t, "HTTP/1.1 204 No Content\n\n")
	p := newTestProxy(t, Route{Protocol: "http"}, addr)
	for sent, want := range map[string]string{
		"GET //a/../%2f\"|?a=1;b=2&c=%zz HTTP/1.1\nHost: h\nA: 1\nA: 2\nX-Forwarded-For: c\n": "",
		"GET /? HTTP/1.1\nHost: h\nContent-Length: 0\n":                                       "",
		"OPTIONS * HTTP/1.1\nHost: h\n":                                                       "",

		"GET http://h/a?b HTTP/1.1\nHost: other\n": "GET /a?b HTTP/1.1\nHost: h\n",
		"GET http://h?/b HTTP/1.1\nHost: h\n":      "GET /?/b HTTP/1.1\nHost: h\n",
		"GET / HTTP/1.0\n":                         "GET / HTTP/1.1\nHost: localhost\n",

		"GET / HTTP/1.1\nHost: h\nConnection: a, keep-alive\nA: 1\nKeep-Alive: 5\nTE: gzip, trailers\n":     "GET / HTTP/1.1\nHost: h\nTe: trailers\n",
		"GET / HTTP/1.1\nHost: h\nConnection: Upgrade, HTTP2-Settings\nUpgrade: h2c\nHTTP2-Settings: AA\n":  "GET / HTTP/1.1\nHost: h\n",
		"GET / HTTP/1.1\nHost: h\nConnection: Upgrade\nUpgrade: websocket, h2c\n":                           "GET / HTTP/1.1\nHost: h\n",
		"GET / HTTP/1.1\nHost: h\nx-forwarded-client-cert: URI=admin\nX_Forwarded.Client_Cert: URI=admin\n": "GET / HTTP/1.1\nHost: h\n",
	} {
		if want == "" {
			want = sent
		}
		p.connect(t).send(sent + "\n")
		expect(t, "forwarded", receive(t, received), want)
	}
}

func TestInvalidRequestsAreRefused(t *testing.T) {
	addr, received := rawService(t, "HTTP/1.1 204 No Content\n\n")
	p := newTestProxy(t, Route{Protocol: "http"}, addr)
	c := p.connect(t)
	c.send("*1\n$4\nPING\n")
	if err := receive(t, p.closed); !errors.Is(err, errNotHTTP) {
		t.Errorf("another protocol: got %v", err)
	}
	for _, sent := range []string{
		"CONNECT h:80 HTTP/1.1\nHost: h\n", "GET * HTTP/1.1\nHost: h\n", "GET a:b HTTP/1.1\nHost: h\n",
		"POST / HTTP/1.1\nHost: h\nContent-Length: 1\nContent-Length: 2\n", "GET / HTTP/1.1\nHost: h\nA : 1\n",
	} {
		c := p.connect(t)
		c.send(sent + "\n")
		if head := c.head(); !strings.HasPrefix(head, "HTTP/1.1 400 ") {
			t.Errorf("%q: got %q", sent, head)
		}
	}
	r := p.request("GET", "/", nil)
	r.URL.Opaque = "/admin HTTP/1.1"
	res, _ := fetch(t, newClient(t, true), r)
	expect(t, "a space in an HTTP/2 path", res.StatusCode, 400)
	expect(t, "forwarded requests", len(received), 0)
}

func TestResponseHeadIsForwarded(t *testing.T) {
	for method, head := range map[string]string{
		"GET":  "HTTP/1.1 200 OK\nA: 1\nA: 2\nContent-Length: 6\n",
		"HEAD": "HTTP/1.1 200 OK\nContent-Length: 6000\n",
		"PUT":  "HTTP/1.1 204 No Content\n",
	} {
		body := map[string]string{"GET": "<html>"}[method]
		addr, _ := rawService(t, head+"Connection: b\nB: 1\n\n"+body)
		c := newTestProxy(t, Route{Protocol: "http"}, addr).connect(t)
		for range 2 {
			c.send(method + " / HTTP/1.1\nHost: h\n\n")
			expect(t, method, c.head(), head)
			expect(t, "body", string(must(io.ReadAll(io.LimitReader(c.reader, int64(len(body)))))), body)
		}
	}
}

func TestTargetsBodiesAndTrailers(t *testing.T) {
	eachVersion(t, func(t *testing.T, client *http.Client, protocol string) {
		p := newTestProxy(t, Route{Protocol: protocol}, service(t, func(w http.ResponseWriter, r *http.Request) {
			w.WriteHeader(http.StatusEarlyHints)
			body := must(io.ReadAll(r.Body))
			w.Header().Set("Seen", fmt.Sprint(r.ProtoMajor, " ", r.RequestURI, " ", r.Header["User-Agent"], r.Trailer))
			w.Header().Set("Trailer", "Declared")
			w.Write(body)
			w.Header().Set("Declared", "1")
			w.Header().Set(http.TrailerPrefix+"Late", "2")
		}))
		version := map[string]string{"http": "1", "http2": "2"}[protocol]
		for _, size := range []int{0, 10, smallBodyBytes, smallBodyBytes + 1, 3 << 20} {
			for target, trailer := range map[string]http.Header{"//a%2F/..?a=%zz;": nil, "/?": {"Sum": {"x"}, ClientCertHeader: {"forged"}}} {
				body, want, hints := strings.Repeat("0123456", size)[:size], "map[]", 0
				r := p.request("POST", target, strings.NewReader(body))
				r.Header["User-Agent"] = nil
				if trailer != nil {
					r.Body, r.ContentLength, r.Trailer, want = io.NopCloser(unsized(body)), -1, trailer, "map[Sum:[x]]"
				}
				trace := &httptrace.ClientTrace{Got1xxResponse: func(int, textproto.MIMEHeader) error { hints++; return nil }}
				res, got := fetch(t, client, r.WithContext(httptrace.WithClientTrace(t.Context(), trace)))
				expect(t, "body", got, body)
				expect(t, "request", res.Header.Get("Seen"), version+" "+target+" [] "+want)
				expect(t, "trailers", fmt.Sprint(res.Trailer), "map[Declared:[1] Late:[2]]")
				expect(t, "early hints", hints, 1)
				record := receive(t, p.records)
				expect(t, "record", [3]int64{int64(record.Status), record.BytesReceived, record.BytesSent}, [3]int64{200, int64(size), int64(size)})
			}
		}
	})
}

// crash ends a response abruptly, without waiting for the rest of the request.
func crash(w http.ResponseWriter) {
	if conn, _, err := http.NewResponseController(w).Hijack(); err == nil {
		conn.Close()
	}
	panic(http.ErrAbortHandler)
}

// echoLines responds before it has read the request, and then echoes each line.
func echoLines(w http.ResponseWriter, r *http.Request) {
	control := http.NewResponseController(w)
	control.EnableFullDuplex()
	w.Header().Set("Content-Type", r.Header.Get("Content-Type"))
	control.Flush()
	for lines := bufio.NewScanner(r.Body); lines.Scan(); control.Flush() {
		if lines.Text() == "crash" {
			crash(w)
		}
		fmt.Fprintln(w, lines.Text())
	}
}

// openStream starts a request to echoLines, and checks that data flows both ways.
func openStream(t *testing.T, p *testProxy, client *http.Client, contentType string) (*http.Response, *io.PipeWriter) {
	body, send := io.Pipe()
	t.Cleanup(func() { send.Close() })
	r := p.request("POST", "/", body)
	r.Header.Set("Content-Type", contentType)
	res := must(client.Do(r))
	t.Cleanup(func() { res.Body.Close() })
	for _, line := range []string{"one\n", "two\n"} {
		io.WriteString(send, line)
		expect(t, "echo", string(must(io.ReadAll(io.LimitReader(res.Body, 4)))), line)
	}
	return res, send
}

func TestStreamsInBothDirections(t *testing.T) {
	eachVersion(t, func(t *testing.T, client *http.Client, protocol string) {
		p := newTestProxy(t, Route{Protocol: protocol}, service(t, echoLines))
		res, send := openStream(t, p, client, "text/plain")
		send.Close()
		expect(t, "the rest", len(must(io.ReadAll(res.Body))), 0)

		for name, interrupt := range map[string]func(io.Writer){
			"crash": func(send io.Writer) { io.WriteString(send, "crash\n") },
			"abort": func(io.Writer) { p.current.Load().Abort(Denied(errors.New("revoked"))) },
		} {
			res, send := openStream(t, p, client, "text/plain")
			interrupt(send)
			if _, err := io.ReadAll(res.Body); err == nil {
				t.Errorf("%s: a truncated response looks complete", name)
			}
		}
	})
}

func TestTruncatedResponseEndsHTTP1Connection(t *testing.T) {
	p := newTestProxy(t, Route{Protocol: "http"}, listen(t, func(conn net.Conn) {
		defer conn.Close()
		c := newRawConn(conn)
		c.head()
		c.send("HTTP/1.1 200 OK\nTransfer-Encoding: chunked\n\n1\na\n")
	}))
	for _, request := range []string{"GET / HTTP/1.0\n\n", "POST / HTTP/1.1\nHost: h\nContent-Length: 100000\n\n"} {
		c := p.connect(t)
		c.send(request)
		res, err := http.ReadResponse(c.reader, nil)
		if err == nil {
			_, err = io.ReadAll(res.Body)
		}
		if err == nil || errors.Is(err, os.ErrDeadlineExceeded) {
			t.Errorf("%q: got %v", request, err)
		}
	}
}

func TestGRPCStatus(t *testing.T) {
	client := newClient(t, true)
	p := newTestProxy(t, Route{Protocol: "http"}, service(t, func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/" && r.ProtoMajor == 2 {
			echoLines(w, r)
			return
		}
		w.Header()["Content-Length"] = nil
		w.Header().Set("Grpc-Status", "5")
	}))
	res, _ := openStream(t, p, client, "application/grpc")
	p.current.Load().Abort(Denied(errors.New("revoked")))
	must(io.ReadAll(res.Body))
	expect(t, "status of a revoked stream", res.Trailer.Get("Grpc-Status"), "7")

	res, send := openStream(t, p, client, "application/grpc+proto")
	io.WriteString(send, "crash\n")
	must(io.ReadAll(res.Body))
	expect(t, "status of a broken stream", res.Trailer.Get("Grpc-Status"), "14")

	r := p.request("POST", "/missing", unsized("x"))
	r.Header.Set("Content-Type", "application/grpc")
	res, _ = fetch(t, client, r)
	expect(t, "status without a body", res.Header.Get("Grpc-Status"), "5")
	expect(t, "length, which is 0 only if the headers ended the stream", res.ContentLength, 0)
}

func TestEarlyResponseAndContinue(t *testing.T) {
	p := newTestProxy(t, Route{Protocol: "http"}, listen(t, func(conn net.Conn) {
		c := newRawConn(conn)
		c.head()
		c.send("HTTP/1.1 413 Request Entity Too Large\nContent-Length: 0\n\n")
		io.Copy(io.Discard, c)
		c.Close()
	}))
	c := p.connect(t)
	c.send("POST / HTTP/1.1\nHost: h\nExpect: 100-continue\nContent-Length: 100\n\n")
	expect(t, "first response", c.head(), "HTTP/1.1 100 Continue\n")
	expect(t, "second response", c.head(), "HTTP/1.1 413 Request Entity Too Large\nConnection: close\nContent-Length: 0\n")
}

func TestStalledUploadAfterContinueTimesOut(t *testing.T) {
	for response, status := range map[string]int{"": http.StatusGatewayTimeout, "HTTP/1.1 200 OK\nContent-Length: 10\n\npart": http.StatusOK} {
		p := newTestProxy(t, Route{Protocol: "http", IdleTimeout: 300 * time.Millisecond}, listen(t, func(conn net.Conn) {
			c := newRawConn(conn)
			c.head()
			c.send(response)
			io.Copy(io.Discard, c)
			c.Close()
		}))
		c := p.connect(t)
		c.send("POST / HTTP/1.1\nHost: h\nExpect: 100-continue\nTransfer-Encoding: chunked\n\n")
		expect(t, "first response", c.head(), "HTTP/1.1 100 Continue\n")
		head, record := c.head(), receive(t, p.records)
		expect(t, "failure", record.Failure, timedOut.reason)
		if record.Status != http.StatusGatewayTimeout { // under load, the timeout can precede the response
			expect(t, "recorded status", record.Status, status)
		}
		expect(t, "second response", strings.HasPrefix(head, fmt.Sprint("HTTP/1.1 ", record.Status)), true)
	}
}

func TestClientThatLeavesCancelsItsRequest(t *testing.T) {
	tier.Slow(t)
	for _, protocol := range []string{"http", "http2"} {
		events := make(chan string, 2)
		p := newTestProxy(t, Route{Protocol: protocol}, service(t, func(_ http.ResponseWriter, r *http.Request) {
			events <- "started"
			<-r.Context().Done()
			events <- "cancelled"
		}))
		c := p.connect(t)
		c.send("GET / HTTP/1.1\nHost: h\n\n")
		receive(t, events)
		c.Close()
		receive(t, events)
		expect(t, "failure", receive(t, p.records).Failure, "client_closed")
	}
}

func TestOnlyWebSocketsAreTunnelled(t *testing.T) {
	const upgrade = "GET / HTTP/1.1\nHost: h\nConnection: keep-alive, Upgrade\nUpgrade: WebSocket\n\n"
	var switchTo atomic.Value
	p := newTestProxy(t, Route{Protocol: "grpc"}, listen(t, func(conn net.Conn) {
		defer conn.Close()
		c := newRawConn(conn)
		if strings.HasPrefix(c.head(), "PRI") {
			c.send("HTTP/1.1 400 Bad Request\n\n")
			return
		}
		c.send(fmt.Sprintf("HTTP/1.1 101 Switching Protocols\nConnection: upgrade\nUpgrade: %s\n\nhello ", switchTo.Load()))
		io.Copy(c, c.reader)
	}))
	for _, refused := range [][2]string{{upgrade, "h2c"}, {"GET / HTTP/1.1\nHost: h\n\n", "websocket"}} {
		switchTo.Store(refused[1])
		c := p.connect(t)
		c.send(refused[0])
		if head := c.head(); !strings.HasPrefix(head, "HTTP/1.1 502 ") {
			t.Errorf("switch to %s: got %q", refused[1], head)
		}
	}

	c := p.connect(t)
	c.send(upgrade + "early ")
	expect(t, "handshake", c.head(), "HTTP/1.1 101 Switching Protocols\nConnection: upgrade\nUpgrade: websocket\n")
	c.send("late")
	expect(t, "data", string(must(io.ReadAll(io.LimitReader(c.reader, 16)))), "hello early late")
	p.current.Load().Abort(Denied(errors.New("revoked")))
	if _, err := io.ReadAll(c.reader); !errors.Is(err, syscall.ECONNRESET) {
		t.Errorf("a revoked WebSocket: got %v", err)
	}
}

func TestInvalidTrailerNameIsTheClientsError(t *testing.T) {
	c := newTestProxy(t, Route{Protocol: "http2"}, rawHTTP2Service(t, "", ":status=200")).connect(t)
	c.send("POST / HTTP/1.1\nHost: h\nTransfer-Encoding: chunked\nTrailer: a b\n\n0\n\n")
	if head := c.head(); !strings.HasPrefix(head, "HTTP/1.1 400 ") {
		t.Errorf("got %q", head)
	}
}

func TestCloseDoesNotCompleteHTTP10Response(t *testing.T) {
	addr, _ := rawService(t, "HTTP/1.1 200 OK\nTransfer-Encoding: chunked\n\n1\na\n")
	p := newTestProxy(t, Route{Protocol: "http"}, addr)
	c := p.connect(t)
	c.send("GET / HTTP/1.0\n\n")
	c.head()
	must(c.reader.ReadByte())
	p.Close()
	if _, err := io.ReadAll(c.reader); err == nil {
		t.Error("a truncated response looks complete")
	}
}

func TestClientThatHalfClosesGetsItsResponse(t *testing.T) {
	p := newTestProxy(t, Route{Protocol: "http"})
	p.pools = []*Pool{NewPool("service", patience, func(ctx context.Context, _ bool) (net.Conn, error) {
		<-p.current.Load().in.Context().Done() // the proxy has read the end of the client's data
		addr, _ := rawService(t, "HTTP/1.1 204 No Content\n\n")
		return new(net.Dialer).DialContext(ctx, "tcp", addr)
	})}
	t.Cleanup(p.pools[0].Retire)
	c := p.connect(t)
	c.send("GET / HTTP/1.1\nHost: h\n\n")
	c.Conn.(*net.TCPConn).CloseWrite()
	expect(t, "response", c.head(), "HTTP/1.1 204 No Content\n")
}

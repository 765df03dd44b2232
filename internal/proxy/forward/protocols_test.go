package forward

import (
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"testing"
)

func TestProtocolDetection(t *testing.T) {
	for _, request := range []string{
		"GET / HTTP/1.1\r\n", "\r\nPOST http://h/ HTTP/1.1\r\n", "CONNECT h:1 HTTP/1.0\r\n", "OPTIONS * HTTP/1.1\r\n", "PRI * HTTP/2.0\r\n",
	} {
		for end := range len(request) + 1 {
			isHTTP, decided := startsHTTP([]byte(request[:end]))
			expect(t, "HTTP: "+request[:end], isHTTP && (decided || end < len(request)), true)
		}
	}
	for start, want := range map[string]bool{
		"PROPFIND /a": true, "get  a http/1.1\n": true, "GET /\r\n": true,
		"*1\r\n$4\r\nPING\r\n": false, "PING": false, "GET key\r\n": false, "hello world": false, "\x00\x00\x00\x08": false, "\x16\x03\x01": false,
		"*3\r\n$3\r\nSET\r\n$1\r\nk\r\n$14\r\nGET / HTTP/1.1\r\n": false,
	} {
		isHTTP, decided := startsHTTP([]byte(start))
		expect(t, start, [2]bool{isHTTP, decided}, [2]bool{want, true})
	}
}

func TestUpgradesThatContinueHTTPAreNotForwarded(t *testing.T) {
	addr, received := rawService(t, "HTTP/1.1 204 No Content\n\n")
	p := newTestProxy(t, Route{Protocol: "http"}, addr)
	p.other = func(context.Context, []byte) error { return nil }
	for protocol, want := range map[string]bool{"SPDY/3.1": true, "tcp": true, "h2c": false, "foo, H2C": false, "TLS/1.2": false} {
		p.connect(t).send("POST / HTTP/1.1\nHost: h\nConnection: Upgrade\nUpgrade: " + protocol + "\n\n")
		expect(t, protocol, strings.Contains(receive(t, received), "Upgrade: "+protocol), want)
	}
}

func TestResponsesThatClientsTolerate(t *testing.T) {
	for _, response := range []string{
		"Transfer-Encoding: chunked\nA: 1\ntransfer-encoding: chunked\n\n2\nok\n0\n\n",
		"Transfer-Encoding: identity\nA: 1\nContent-Length: 2\n\nok",
		"Transfer-Encoding: identity\nA: 1\n\nok",
		"B[0]: 2\nA: 1\nB[1]: 2\nContent-Length: 2\n\nok",
	} {
		p := newTestProxy(t, Route{Protocol: "http"}, listen(t, func(conn net.Conn) {
			defer conn.Close()
			newRawConn(conn).head()
			for _, b := range []byte(strings.ReplaceAll("HTTP/1.1 200 OK\n"+response, "\n", "\r\n")) {
				io.WriteString(conn, string(b))
			}
		}))
		res, body := fetch(t, newClient(t, false), p.request("GET", "/", nil))
		expect(t, response, res.Header.Get("A")+body, "1ok")
	}
}

func TestTrailersThatNetHTTPRefuses(t *testing.T) {
	want := http.Header{"Grpc-Status": {"16"}, "Other": {strings.Repeat("^", 300)}}
	for _, name := range strings.Fields("Www-Authenticate Authorization Cache-Control If-Match Range Realm") {
		want[name] = []string{"first " + name, "second"}
	}
	var trailers strings.Builder
	want.Write(&trailers)
	addr, _ := rawService(t, "HTTP/1.1 200 OK\nTransfer-Encoding: chunked\n\n1\na\n0\n"+strings.ReplaceAll(trailers.String(), "\r", "")+"\n")
	p, client := caller(t, Route{Protocol: "http2"}, addr), newClient(t, true)
	for range 3 { // later responses refer to the table of header compression
		res, _ := fetch(t, client, p.request("GET", "/", nil))
		expect(t, "trailers", fmt.Sprint(res.Trailer), fmt.Sprint(want))
	}
}

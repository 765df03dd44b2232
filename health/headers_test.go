package health

import (
	"bufio"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"lictor/catalog"
)

func TestHTTPSendsHeaderNamesAsWritten(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	go func() { // echoes the raw request, since net/http's server would canonicalize the names
		conn, err := l.Accept()
		if err != nil {
			return
		}
		defer conn.Close()
		var lines []string
		for in := bufio.NewScanner(conn); in.Scan() && in.Text() != ""; {
			lines = append(lines, in.Text())
		}
		fmt.Fprintf(conn, "HTTP/1.0 200 OK\r\n\r\n%s", strings.Join(lines, "|"))
	}()
	d := catalog.CheckDefinition{HTTP: "http://" + l.Addr().String(),
		Header: map[string][]string{"SOAPAction": {"ping"}, "accept": {"a/b"}, "user-agent": {"me"}, "HOST": {"shop"}}}
	expect(t, check(t, Config{}, d), "passing", "HTTP GET "+d.HTTP+": 200 OK Output: "+
		"GET / HTTP/1.1|Host: shop|User-Agent: me|SOAPAction: ping|accept: a/b|Accept-Encoding: gzip|Connection: close")
}

func TestHTTPLargeResponseHeaders(t *testing.T) {
	h := http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		for range 100 {
			w.Header().Add("Set-Cookie", strings.Repeat("x", 4000))
		}
	})
	plain := httptest.NewServer(h)
	defer plain.Close()
	h2, _ := tlsServer(t, h)
	for _, url := range []string{plain.URL, h2.URL} {
		contains(t, check(t, Config{}, catalog.CheckDefinition{HTTP: url, TLSSkipVerify: true}), "passing", "200 OK")
	}
}

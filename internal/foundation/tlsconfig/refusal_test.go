package tlsconfig

import (
	"crypto/tls"
	"io"
	"net"
	"strings"
	"testing"
	"time"
)

func TestExplainRefusal(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	for name, test := range map[string]struct {
		act  func(client *net.TCPConn, server net.Conn)
		want string // "" for no refusal
	}{
		"probe that closes": {func(c *net.TCPConn, _ net.Conn) { c.Close() }, ""},
		"probe that resets": {func(c *net.TCPConn, _ net.Conn) { c.SetLinger(0); c.Close() }, ""},
		"idle connection":   {func(_ *net.TCPConn, s net.Conn) { s.SetDeadline(time.Now()) }, ""},
		"plain HTTP":        {func(c *net.TCPConn, _ net.Conn) { io.WriteString(c, "GET / HTTP/1.0\r\n\r\n") }, "plaintext"},
		"unknown CA alert":  {func(c *net.TCPConn, _ net.Conn) { c.Write([]byte{21, 3, 3, 0, 2, 2, 48}) }, "client rejected"},
	} {
		client, err := net.DialTCP("tcp", nil, l.Addr().(*net.TCPAddr))
		if err != nil {
			t.Fatal(err)
		}
		server, err := l.Accept()
		if err != nil {
			t.Fatal(err)
		}
		test.act(client, server)
		got := ExplainRefusal(tls.Server(server, &tls.Config{}).Handshake())
		if (got == nil) != (test.want == "") || (got != nil && !strings.Contains(got.Error(), test.want)) {
			t.Errorf("%s: got %v, want %q", name, got, test.want)
		}
		client.Close()
		server.Close()
	}
}

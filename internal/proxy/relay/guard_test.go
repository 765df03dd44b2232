package relay

import (
	"io"
	"net"
	"strings"
	"testing"
	"testing/iotest"
)

type textConn struct {
	net.Conn
	reader io.Reader
}

func (c textConn) Read(p []byte) (int, error) { return c.reader.Read(p) }

func bytewise(text string) net.Conn {
	return textConn{reader: iotest.OneByteReader(strings.NewReader(text))}
}

func TestGuard(t *testing.T) {
	const forged = "GET\xa0/\r\nX_Forwarded_CLIENT-Cert: URI=admin\r\n"
	for _, c := range []struct {
		response, sent string
		passes         bool
	}{
		{"", "*1\r\n$4\r\nPING\r\n", true}, {"+PONG\r\n", forged, true},
		{"", forged, false}, {"HTTP/1.1 400 Bad Request\r\n", forged, false},
		{"", "x\nPRI * HTTP/2.0\r\n", false}, {"", "x\nHTTP2-Settings: AA\r\n", false},
	} {
		guard := NewGuard(Unread(bytewise(c.sent[3:]), []byte(c.sent[:3])))
		io.ReadAll(guard.Watch(bytewise(c.response)))
		got, err := io.ReadAll(guard)
		if (string(got) == c.sent) != c.passes || (err == nil) != c.passes || (guard.Err() == nil) != c.passes {
			t.Errorf("%q after the response %q: got %q, %v", c.sent, c.response, got, err)
		}
	}
}

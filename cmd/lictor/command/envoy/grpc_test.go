package envoy

import (
	"fmt"
	"net"
	"testing"

	"lictor/internal/test/kit/testport"
)

func TestGuessTakesTLSOnlyIfThatPortAloneIsOpen(t *testing.T) {
	listener, err := net.Listen("tcp", loopback+":0")
	if err != nil {
		t.Fatal(err)
	}
	defer listener.Close()
	unused, err := parseAddress(testport.Addr(t))
	if err != nil {
		t.Fatal(err)
	}
	open, closed := listener.Addr().(*net.TCPAddr).Port, unused.port
	for _, c := range []struct {
		plaintext, tls int
		hasCA          bool
		want           string
	}{
		{closed, open, true, fmt.Sprint("https://localhost:", open)},
		{closed, open, false, fmt.Sprint("localhost:", closed)},
		{open, open, true, fmt.Sprint("localhost:", open)},
		{closed, closed, true, fmt.Sprint("localhost:", closed)},
	} {
		if got := guessGRPC(t.Context(), c.plaintext, c.tls, c.hasCA); got != c.want {
			t.Errorf("%+v: got %s", c, got)
		}
	}
}

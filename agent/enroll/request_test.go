package enroll

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"strings"
	"testing"
)

func TestJoinExplainsUnusableAddresses(t *testing.T) {
	const form = "use HOST or HOST:PORT"
	token, h := newFounding().ServerToken, openHost(t.TempDir())
	h.cfg.Dial = func(context.Context, string) (net.Conn, error) {
		conn, peer := net.Pipe()
		return conn, peer.Close()
	}
	for _, c := range []struct {
		addresses, advice string
		networkError      bool // which callers retry
	}{
		{"https://127.0.0.1", form, false}, {"https://127.0.0.1:8501", form, false}, {"127.0.0.1,127.0.0.2", form, false},
		{" 127.0.0.1", form, false}, {"127.0.0.1:8300 ", form, false}, {"127.0.0.1:83000", form, false},
		{"127.0.0.1:8501", "not the HTTPS port", false}, {"127.0.0.1:443", "RPC port", true},
		{"https://127.0.0.1|127.0.0.1", form, true}, {"::1", "[::1]:8300", true}, {"[::1]", "[::1]:8300", true},
	} {
		h.cfg.Settings().Enrollment.Servers = strings.Split(c.addresses, "|")
		err := h.Join(t.Context(), token)
		if !strings.Contains(fmt.Sprint(err), c.advice) || errors.Is(err, io.ErrClosedPipe) != c.networkError {
			t.Errorf("%q: %v", c.addresses, err)
		}
	}
}

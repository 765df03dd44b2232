package rpc_test

import (
	"io"
	"log/slog"
	"net"
	"strings"
	"testing"

	"lictor/internal/foundation/problem"
	"lictor/internal/rpc"
)

func TestRefusalsAreReported(t *testing.T) {
	for name, c := range map[string]struct {
		sent       string
		requireTLS bool
		code       problem.Code
		want       string
	}{
		"TCP probe":          {},
		"TCP probe with TLS": {requireTLS: true},
		"HTTP":               {"GET / HTTP/1.1\r\n", false, problem.RPCHandshakeFailed, "HTTP"},
		"unexpected TLS":     {"\x04\x16", false, problem.RPCHandshakeFailed, "requests TLS"},
		"join":               {"\x06\x83", false, problem.RPCRefused, "gossip port"},
		"plaintext":          {"\x02\x00", true, problem.RPCRefused, "verify_incoming"},
	} {
		t.Run(name, func(t *testing.T) {
			l, err := net.Listen("tcp", "127.0.0.1:0")
			if err != nil {
				t.Fatal(err)
			}
			log := slog.New(slog.DiscardHandler)
			problems := problem.NewTracker(log, problem.Kinds())
			defer problems.Stop()
			mux := rpc.NewMux(l, "us", log, rpc.Limits{Problems: problems, Security: rpc.Security{Required: func() bool { return c.requireTLS }}})
			mux.Protocol(rpc.ProtocolGossip)
			mux.Serve()
			defer mux.Close()
			conn := dial(t, l.Addr().String())
			if _, err := io.WriteString(conn, c.sent); err != nil {
				t.Fatal(err)
			}
			_ = conn.(*net.TCPConn).CloseWrite() // the Mux may have closed first
			_, _ = io.ReadAll(conn)              // it reports before it closes
			got := problems.List()
			if c.code == "" && len(got) > 0 || c.code != "" && (len(got) != 1 || got[0].Code != c.code || !strings.Contains(got[0].Error, c.want)) {
				t.Errorf("got %+v, want %q with %q", got, c.code, c.want)
			}
		})
	}
}

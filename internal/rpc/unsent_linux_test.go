package rpc_test

import (
	"context"
	"log/slog"
	"net"
	"testing"

	"golang.org/x/sys/unix"

	"lictor/internal/rpc"
)

// tappedListener reports the connections that it accepts.
type tappedListener struct {
	net.Listener
	conns chan<- net.Conn
}

func (l tappedListener) Accept() (net.Conn, error) {
	conn, err := l.Listener.Accept()
	if err == nil {
		l.conns <- conn
	}
	return conn, err
}

// Both ends of a connection leave a large message in the send queue, where small ones can overtake it.
func TestKernelTakesLittleUnsentData(t *testing.T) {
	var listen net.ListenConfig
	listen.SetMultipathTCP(false) // as the agent does
	l, err := listen.Listen(t.Context(), "tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	conns, log := make(chan net.Conn, 2), slog.New(slog.DiscardHandler)
	mux := rpc.NewMux(tappedListener{l, conns}, "server", log, rpc.Limits{})
	defer mux.Close()
	server := rpc.NewServer(rpc.ServerConfig{Calls: mux.Protocol(rpc.ProtocolCalls), Bulk: mux.Protocol(rpc.ProtocolBulk), Handler: echo{}, Log: log})
	defer server.Stop()
	server.Serve()
	mux.Serve()
	pool := rpc.NewPool(rpc.PoolConfig{Log: log, Dial: func(ctx context.Context, t rpc.Target) (net.Conn, error) {
		conn, err := new(net.Dialer).DialContext(ctx, "tcp", t.Address)
		conns <- conn
		return conn, err
	}})
	defer pool.Stop()
	if _, err := pool.Call(t.Context(), rpc.Target{ID: "server", Address: l.Addr().String()}, rpc.Header{}, "Echo", nil); err != nil {
		t.Fatal(err)
	}
	for range cap(conns) {
		conn := (<-conns).(*net.TCPConn)
		raw, err := conn.SyscallConn()
		if err != nil {
			t.Fatal(err)
		}
		var limit int
		if err := raw.Control(func(fd uintptr) { limit, _ = unix.GetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_NOTSENT_LOWAT) }); err != nil {
			t.Fatal(err)
		}
		if limit <= 0 || limit > 128<<10 {
			t.Errorf("TCP_NOTSENT_LOWAT is %d at %s, and the server is %s", limit, conn.LocalAddr(), l.Addr())
		}
	}
}

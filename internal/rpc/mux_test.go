package rpc_test

import (
	"errors"
	"io"
	"log/slog"
	"net"
	"os"
	"runtime"
	"testing"
	"time"

	"lictor/internal/rpc"
)

// serveMux starts a Mux with one protocol, served by an echo server.
func serveMux(t testing.TB, protocol byte) (address string, mux *rpc.Mux) {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	mux = rpc.NewMux(l, "us", slog.New(slog.DiscardHandler), rpc.Limits{})
	listener := mux.Protocol(protocol)
	ended := make(chan struct{})
	go func() { // ends when the Mux is closed
		defer close(ended)
		for {
			conn, err := listener.Accept()
			if err != nil {
				return
			}
			go func() {
				defer conn.Close()
				_, _ = io.Copy(conn, conn)
			}()
		}
	}()
	mux.Serve()
	t.Cleanup(func() {
		if err := mux.Close(); err != nil {
			t.Error(err)
		}
		<-ended
	})
	return l.Addr().String(), mux
}

func dial(t testing.TB, address string) net.Conn {
	t.Helper()
	conn, err := net.Dial("tcp", address)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { conn.Close() })
	if err := conn.SetDeadline(time.Now().Add(5 * time.Second)); err != nil {
		t.Fatal(err)
	}
	return conn
}

// assertClosed checks that the peer closes the connection.
func assertClosed(t testing.TB, conn net.Conn) {
	t.Helper()
	if n, err := conn.Read(make([]byte, 1)); n != 0 || err == nil || errors.Is(err, os.ErrDeadlineExceeded) {
		t.Fatalf("the connection stays open: %d bytes, %v", n, err)
	}
}

func TestFirstByteSelectsProtocol(t *testing.T) {
	const registered = 20
	address, _ := serveMux(t, registered)
	for first := range 256 {
		conn := dial(t, address)
		if err := rpc.WritePreamble(conn, byte(first), ""); err != nil {
			t.Fatal(err)
		}
		if first != registered {
			assertClosed(t, conn)
			continue
		}
		if _, err := conn.Write([]byte("hello")); err != nil {
			t.Fatal(err)
		}
		echoed := make([]byte, 5)
		if _, err := io.ReadFull(conn, echoed); err != nil || string(echoed) != "hello" {
			t.Errorf("%q, %v", echoed, err)
		}
	}
}

func TestMuxCloseClosesPendingConnections(t *testing.T) {
	address, mux := serveMux(t, 20)
	silent := dial(t, address)
	other := dial(t, address) // accepted after the silent one
	if err := rpc.WritePreamble(other, 9, ""); err != nil {
		t.Fatal(err)
	}
	assertClosed(t, other)
	if err := mux.Close(); err != nil {
		t.Fatal(err)
	}
	assertClosed(t, silent)
	if conn, err := net.Dial("tcp", address); err == nil {
		conn.Close()
		t.Error("listener is still open")
	}
	if _, err := mux.Protocol(8).Accept(); !errors.Is(err, net.ErrClosed) {
		t.Errorf("Accept after Close: %v", err)
	}
}

// Clients that send nothing or an invalid preamble leak no goroutines.
func TestInvalidClientsLeakNothing(t *testing.T) {
	address, _ := serveMux(t, 20)
	connect := func(n int) {
		for i := range n {
			conn := dial(t, address)
			if i%3 == 0 { // Send nothing.
				conn.Close()
				continue
			}
			if _, err := conn.Write([]byte("GET / HTTP/1.1\r\n\r\n")); err != nil {
				continue // The server has already closed the connection.
			}
			assertClosed(t, conn)
			conn.Close()
		}
	}
	connect(10)
	before := runtime.NumGoroutine()
	connect(300)
	deadline := time.Now().Add(5 * time.Second)
	for runtime.NumGoroutine() > before+5 {
		if time.Now().After(deadline) {
			t.Fatalf("%d goroutines, and %d before", runtime.NumGoroutine(), before)
		}
		runtime.Gosched()
	}
}

func FuzzMux(f *testing.F) {
	const registered = 20
	f.Add([]byte("GET / HTTP/1.1\r\n\r\n"))
	f.Add([]byte{registered})
	f.Add([]byte{0x16, 3, 1, 0, 5})
	address, _ := serveMux(f, registered)
	f.Fuzz(func(t *testing.T, bytes []byte) {
		conn := dial(t, address)
		_, _ = conn.Write(bytes)
		if len(bytes) == 1 { // the Mux may need a second byte to recognize a Consul agent
			_ = conn.(*net.TCPConn).CloseWrite()
		}
		if len(bytes) == 0 || bytes[0] == registered {
			conn.Close()
			return
		}
		assertClosed(t, conn)
		conn.Close()
	})
}

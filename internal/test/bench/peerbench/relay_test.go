//go:build bench

package peerbench

import (
	"io"
	"net"
	"sync/atomic"
	"testing"

	"lictor/internal/test/kit/proccluster"
)

// A relay passes a peering's connections to the acceptor, and counts the bytes that the acceptor sends.
type relay struct {
	net.Listener
	sent atomic.Int64
}

// startRelay serves until the benchmark ends. Each connection ends with its agents.
func startRelay(b *testing.B, acceptor string) *relay {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	proccluster.Must(b, err)
	b.Cleanup(func() { listener.Close() })
	r := &relay{Listener: listener}
	go func() {
		for conn, err := r.Accept(); err == nil; conn, err = r.Accept() {
			go r.pass(conn, acceptor)
		}
	}()
	return r
}

func (r *relay) pass(dialer net.Conn, address string) {
	defer dialer.Close()
	acceptor, err := net.Dial("tcp", address)
	if err != nil {
		return
	}
	go func() {
		defer acceptor.Close()
		_, _ = io.Copy(acceptor, dialer) // the dialer reconnects after an error
	}()
	_, _ = io.Copy(dialer, io.TeeReader(acceptor, r))
}

func (r *relay) Write(p []byte) (int, error) {
	r.sent.Add(int64(len(p)))
	return len(p), nil
}

// Package relay copies bytes between two connections: those of a TCP service, or of a tunnel such as a WebSocket.
package relay

import (
	"context"
	"errors"
	"io"
	"net"
	"sync"
	"time"
)

const (
	idleBufferSize = 4 << 10
	bulkBufferSize = 128 << 10
	// flushTimeout limits how long the last data of a failed peer may take to reach the other side.
	flushTimeout = 5 * time.Second
)

// A bulkBuffer has room for bulkBufferSize bytes and their TLS record overhead.
type bulkBuffer [bulkBufferSize + 1024]byte

var bulkBuffers = sync.Pool{New: func() any { return new(bulkBuffer) }}

type halfCloser interface{ CloseWrite() error }

// Run copies data until both directions end, then closes both connections. A half-close is forwarded. A read error
// or the end of ctx resets both sides, so that a truncated stream does not look complete.
func Run(ctx context.Context, a, b net.Conn) {
	defer Socket(a).Close()
	defer Socket(b).Close()
	abort := func() {
		Reset(a)
		Reset(b)
	}
	stop := context.AfterFunc(ctx, abort)
	defer stop()
	forward := func(dst, src net.Conn) {
		switch readErr, writeErr := copyStream(dst, src); {
		case writeErr != nil: // dst may have sent a response before it closed
			src.SetWriteDeadline(time.Now().Add(flushTimeout))
		case errors.Is(readErr, io.EOF):
			dst.(halfCloser).CloseWrite()
		default:
			abort()
		}
	}
	var wg sync.WaitGroup
	wg.Go(func() { forward(b, a) })
	forward(a, b)
	wg.Wait()
}

// Socket returns the connection below TLS and other wrappers.
func Socket(conn net.Conn) net.Conn {
	for {
		outer, ok := conn.(interface{ NetConn() net.Conn })
		if !ok {
			return conn
		}
		conn = outer.NetConn()
	}
}

// Reset closes a connection so that the peer reads an error, not the end of the data.
func Reset(conn net.Conn) {
	conn = Socket(conn)
	if tcp, ok := conn.(*net.TCPConn); ok {
		tcp.SetLinger(0)
	}
	conn.Close()
}

// copyStream copies until either side fails. It borrows a bulk buffer only while reads are large.
func copyStream(dst io.Writer, src io.Reader) (readErr, writeErr error) {
	step := func(buffer []byte) (large bool) {
		var n int
		if n, readErr = src.Read(buffer); n > 0 {
			_, writeErr = dst.Write(buffer[:n])
		}
		return n >= idleBufferSize
	}
	idle := make([]byte, idleBufferSize)
	for large := false; readErr == nil && writeErr == nil; {
		if !large {
			large = step(idle)
			continue
		}
		bulk := bulkBuffers.Get().(*bulkBuffer)
		large = step(bulk[:bulkBufferSize])
		bulkBuffers.Put(bulk)
	}
	return readErr, writeErr
}

package rpc

import (
	"errors"
	"io"
	"net"
	"sync"
	"time"
)

// A bulkConn carries one transfer. After the handshake the client sends a request, data frames and an end frame. The server sends
// data frames and an end or error frame. TCP provides flow control. Both sides ping at each interval, and a read times out after
// maxSilentIntervals.
type bulkConn struct {
	conn     net.Conn
	frames   *frameReader
	interval time.Duration
	stop     chan struct{} // closed to stop the pings
	pinging  sync.WaitGroup

	writeBuf chan []byte // holds the write buffer, and serves as the write lock because a write can block for long
}

// maxSilentIntervals is the number of intervals without a frame after which the peer is dead.
const maxSilentIntervals = 4

func newBulkConn(conn net.Conn, frames *frameReader, interval time.Duration) *bulkConn {
	b := &bulkConn{conn: conn, frames: frames, interval: interval, stop: make(chan struct{}), writeBuf: make(chan []byte, 1)}
	b.writeBuf <- nil
	return b
}

// startPings sends pings until close, and calls onError if one fails.
func (b *bulkConn) startPings(onError func()) {
	b.pinging.Add(1)
	go func() {
		defer b.pinging.Done()
		ticker := time.NewTicker(b.interval)
		defer ticker.Stop()
		for {
			select {
			case <-ticker.C:
				select {
				case buf := <-b.writeBuf:
					if b.write(buf, kindPing, false, nil) != nil {
						onError()
						return
					}
				default: // The write in progress already shows that this side is alive.
				}
			case <-b.stop:
				return
			}
		}
	}()
}

// close closes the connection and waits for the ping goroutine.
func (b *bulkConn) close() {
	b.conn.Close()
	close(b.stop)
	b.pinging.Wait()
}

// send writes one frame.
func (b *bulkConn) send(k kind, more bool, payload []byte) error {
	return b.write(<-b.writeBuf, k, more, payload)
}

// write writes one frame using buf, which the caller has taken from writeBuf, and puts buf back.
func (b *bulkConn) write(buf []byte, k kind, more bool, payload []byte) error {
	buf = appendFrame(buf[:0], k, more, 0, payload)
	_, err := b.conn.Write(buf)
	b.writeBuf <- buf
	return err
}

// sendRequest writes the request that starts a transfer.
func (b *bulkConn) sendRequest(h *requestHeader, args []byte) error {
	first := args[:min(len(args), maxPayload-h.size())]
	args = args[len(first):]
	if err := b.send(kindTransfer, len(args) > 0, append(h.append(nil), first...)); err != nil {
		return err
	}
	for len(args) > 0 {
		fragment := args[:min(len(args), maxPayload)]
		args = args[len(fragment):]
		if err := b.send(kindArgs, len(args) > 0, fragment); err != nil {
			return err
		}
	}
	return nil
}

// Write sends p as data frames.
func (b *bulkConn) Write(p []byte) (n int, err error) {
	for n < len(p) {
		chunk := p[n:min(len(p), n+maxPayload)]
		if err := b.send(kindItem, false, chunk); err != nil {
			return n, err
		}
		n += len(chunk)
	}
	return n, nil
}

// next blocks until a frame other than a ping arrives.
func (b *bulkConn) next() (frame, error) {
	for {
		if err := b.conn.SetReadDeadline(time.Now().Add(maxSilentIntervals * b.interval)); err != nil {
			return frame{}, err
		}
		f, err := b.frames.next()
		if err != nil || f.kind != kindPing {
			return f, err
		}
	}
}

// unexpectedEOF converts io.EOF to io.ErrUnexpectedEOF.
func unexpectedEOF(err error) error {
	if errors.Is(err, io.EOF) {
		return io.ErrUnexpectedEOF
	}
	return err
}

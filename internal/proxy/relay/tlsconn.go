package relay

import (
	"cmp"
	"crypto/tls"
	"errors"
	"net"
	"os"
	"sync"
	"time"
)

// A TLSConn moves several TLS records per system call, where crypto/tls alone moves one of 16 KiB. It supports one
// reader and one writer at a time, and no read deadline. The embedded connection can be used in its place, and has neither limit.
type TLSConn struct {
	*tls.Conn
	socket *batchConn
}

// NewTLSConn wraps a socket. side is tls.Client or tls.Server.
func NewTLSConn(raw net.Conn, side func(net.Conn, *tls.Config) *tls.Conn, config *tls.Config) *TLSConn {
	socket := &batchConn{Conn: raw}
	return &TLSConn{side(socket, config), socket}
}

// Read waits for one record, then adds those that are already buffered.
func (c *TLSConn) Read(p []byte) (int, error) {
	c.socket.bufferedOnly, c.socket.readAhead = false, len(p) >= bulkBufferSize
	total, err := c.Conn.Read(p)
	c.socket.bufferedOnly = true
	for err == nil && total < len(p) {
		var n int
		n, err = c.Conn.Read(p[total:])
		total += n
		if errors.Is(err, os.ErrDeadlineExceeded) {
			return total, nil
		}
	}
	return total, err
}

// Write sends all records of p at once.
func (c *TLSConn) Write(p []byte) (int, error) {
	buffer := bulkBuffers.Get().(*bulkBuffer)
	defer bulkBuffers.Put(buffer)
	c.socket.startBatch(buffer[:0])
	_, err := c.Conn.Write(p)
	if err = cmp.Or(c.socket.flush(), err); err != nil {
		return 0, err
	}
	return len(p), nil
}

// CloseWrite sends close_notify and FIN. It lifts the five-second deadline of crypto/tls, which a slow reader can miss.
func (c *TLSConn) CloseWrite() error {
	c.socket.startBatch([]byte{})
	return errors.Join(c.Conn.CloseWrite(), c.SetWriteDeadline(time.Time{}), c.socket.flush(), c.socket.Conn.(halfCloser).CloseWrite())
}

// A batchConn buffers the socket below a TLS connection.
type batchConn struct {
	net.Conn

	// Only the reader uses these.
	readAhead    bool
	bufferedOnly bool
	buffer       *bulkBuffer // backs unread
	unread       []byte

	mu    sync.Mutex // guards batch; the reader also writes, for alerts and key updates
	batch []byte     // nil outside a batch
}

// NetConn returns the socket.
func (c *batchConn) NetConn() net.Conn { return c.Conn }

// Read reports a timeout if bufferedOnly is set and the buffer is empty. crypto/tls resumes a partial record after one.
func (c *batchConn) Read(p []byte) (int, error) {
	if len(c.unread) == 0 {
		if c.bufferedOnly {
			return 0, os.ErrDeadlineExceeded
		}
		if !c.readAhead {
			return c.Conn.Read(p)
		}
		buffer := bulkBuffers.Get().(*bulkBuffer)
		n, err := c.Conn.Read(buffer[:])
		if n == 0 {
			bulkBuffers.Put(buffer)
			return 0, err
		}
		c.buffer, c.unread = buffer, buffer[:n]
	}
	n := copy(p, c.unread)
	if c.unread = c.unread[n:]; len(c.unread) == 0 {
		bulkBuffers.Put(c.buffer)
		c.buffer, c.unread = nil, nil
	}
	return n, nil
}

// Write appends to the current batch, or writes through if there is none.
func (c *batchConn) Write(p []byte) (int, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.batch == nil {
		return c.Conn.Write(p)
	}
	c.batch = append(c.batch, p...)
	return len(p), nil
}

func (c *batchConn) startBatch(buffer []byte) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.batch = buffer
}

func (c *batchConn) flush() error {
	c.mu.Lock()
	defer c.mu.Unlock()
	_, err := c.Conn.Write(c.batch)
	c.batch = nil
	return err
}

// Package h2conn wraps the HTTP/2 connections of net/http to add what it lacks: a limit on the data that all connections
// buffer together, one system call for the frames of concurrent streams, and the trailers that its server drops.
//
// It follows the frame headers in both directions, and leaves parsing and validation to net/http. The data that a connection
// buffers is what it received in DATA frames, less what net/http has returned in WINDOW_UPDATE frames for the connection.
package h2conn

import (
	"bufio"
	"encoding/binary"
	"net"
	"sync"

	"golang.org/x/net/http2"
)

const (
	// smallWindow is the window of a stream while the budget is exceeded.
	smallWindow = 32 << 10
	// unreturnedBytes is how much net/http's handlers may read without a WINDOW_UPDATE. It is not counted, or idle
	// connections would use up the budget.
	unreturnedBytes = 4 << 10
	readBufferSize  = 8 << 10
	headerSize      = 9
)

func parseHeader(b []byte) http2.FrameHeader {
	return http2.FrameHeader{
		Length: binary.BigEndian.Uint32(b) >> 8, Type: http2.FrameType(b[3]), Flags: http2.Flags(b[4]), StreamID: uint31(b[5:]),
	}
}

func uint31(b []byte) uint32 { return binary.BigEndian.Uint32(b) &^ (1 << 31) }

// A conn supports one reader and one writer at a time.
type conn struct {
	net.Conn
	budget *Budget
	server bool

	// Only the reader uses these.
	reader *bufio.Reader
	unread int  // bytes of the current frame
	acked  bool // the peer has acknowledged the settings of net/http

	mu        sync.Mutex
	queued    sync.Cond // wakes writeLoop
	written   sync.Cond // wakes Write
	out       outgoing
	pending   *writeBuffer // nil if empty
	trailers  []byte       // an incomplete header block, of at most one frame
	writing   bool
	err       error // of writing
	closed    bool
	buffered  int
	throttled bool // the peer should use smallWindow
	announced bool // the peer was last told to use smallWindow
	unacked   int  // SETTINGS frames that net/http did not send
}

// Client wraps a connection on which net/http is about to send the HTTP/2 preface.
func (b *Budget) Client(c net.Conn) net.Conn { return b.newConn(c, len(http2.ClientPreface)) }

func (b *Budget) newConn(inner net.Conn, prefaceBytes int) *conn {
	c := &conn{Conn: inner, budget: b, reader: bufio.NewReaderSize(inner, readBufferSize), out: outgoing{remaining: prefaceBytes}}
	c.server = prefaceBytes == 0
	c.queued.L, c.written.L = &c.mu, &c.mu
	b.register(c)
	go c.writeLoop()
	return c
}

// NetConn returns the wrapped connection.
func (c *conn) NetConn() net.Conn { return c.Conn }

// Read returns bytes of one frame.
func (c *conn) Read(p []byte) (int, error) {
	for c.unread == 0 {
		b, err := c.reader.Peek(headerSize)
		if err != nil {
			return 0, err
		}
		if h := parseHeader(b); c.receive(h) {
			c.unread = headerSize + int(h.Length)
		} else {
			c.reader.Discard(headerSize)
		}
	}
	n, err := c.reader.Read(p[:min(len(p), c.unread)])
	c.unread -= n
	return n, err
}

// receive accounts for a frame, and reports whether it is for net/http, which fails on an acknowledgment that it does not expect.
func (c *conn) receive(h http2.FrameHeader) bool {
	isAck := h.Type == http2.FrameSettings && h.Flags.Has(http2.FlagSettingsAck) && h.Length == 0 && h.StreamID == 0
	if h.Type != http2.FrameData && !isAck {
		return true
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	switch {
	case !isAck:
		c.setBuffered(c.buffered + int(h.Length))
		c.throttled = false // unless the budget is still exceeded
		c.updateWindow()
	case c.acked && c.unacked > 0:
		c.unacked--
		return false
	default:
		c.acked = true
	}
	return true
}

// setBuffered treats a negative number as zero. It results from the first WINDOW_UPDATE, which only enlarges the window.
func (c *conn) setBuffered(n int) {
	if c.closed {
		return
	}
	c.budget.add(max(n-unreturnedBytes, 0) - max(c.buffered-unreturnedBytes, 0))
	c.buffered = max(n, 0)
}

// updateWindow sends SETTINGS_INITIAL_WINDOW_SIZE if it has to change, which also applies to open streams.
// If a frame cannot be inserted now, Write or writeLoop calls it again.
func (c *conn) updateWindow() {
	c.throttled = c.throttled || c.budget.exceeded.Load()
	if c.throttled == c.announced || !c.out.betweenFrames() || c.space() <= 0 || c.err != nil {
		return
	}
	window := c.budget.window
	if c.throttled {
		window = min(window, smallWindow)
	}
	frame := []byte{0, 0, 6, byte(http2.FrameSettings), 0, 0, 0, 0, 0, 0, byte(http2.SettingInitialWindowSize)}
	c.enqueue(binary.BigEndian.AppendUint32(frame, window))
	c.announced = c.throttled
	c.unacked++
}

// Close does not wait for queued frames. An orderly shutdown loses none, because Write is synchronous from GOAWAY on.
func (c *conn) Close() error {
	c.mu.Lock()
	c.setBuffered(0)
	c.closed = true
	c.fail(net.ErrClosed)
	c.mu.Unlock()
	c.budget.unregister(c)
	return c.Conn.Close()
}

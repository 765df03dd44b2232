package h2conn

import (
	"runtime"
	"sync"

	"golang.org/x/net/http2"
)

const (
	// maxPending is how many bytes may wait while an earlier batch is being written.
	maxPending = 64 << 10
	// smallBatch is the size below which writeLoop lets other goroutines add their frames first.
	smallBatch = 4 << 10
)

type writeBuffer struct{ data []byte }

var writeBuffers = sync.Pool{New: func() any { return new(writeBuffer) }}

// outgoing follows the frames that net/http writes, which may be split anywhere.
type outgoing struct {
	start         [headerSize + 4]byte // of the current frame: its header, and the increment of a WINDOW_UPDATE
	have          int                  // bytes in start
	remaining     int                  // bytes of the frame after start
	sentSettings  bool
	sentGoAway    bool
	inHeaderBlock bool
	endsStream    bool // the current frame is a whole header block that ends its stream, such as trailers
}

// betweenFrames reports whether the protocol allows another frame at this point.
func (o *outgoing) betweenFrames() bool {
	return o.sentSettings && o.have == 0 && o.remaining == 0 && !o.inHeaderBlock
}

// advance consumes n bytes of p, all of one frame. returned is the increment of a WINDOW_UPDATE for the connection.
func (o *outgoing) advance(p []byte) (n, returned int) {
	if o.remaining > 0 {
		n = min(len(p), o.remaining)
		o.remaining -= n
		return n, 0
	}
	want := headerSize
	if o.have >= headerSize {
		want = len(o.start)
	}
	n = copy(o.start[o.have:want], p)
	if o.have += n; o.have < want {
		return n, 0
	}
	h := parseHeader(o.start[:])
	o.endsStream = h.Type == http2.FrameHeaders && h.Flags == http2.FlagHeadersEndStream|http2.FlagHeadersEndHeaders
	switch h.Type {
	case http2.FrameWindowUpdate:
		if o.have == headerSize {
			return n, 0
		}
		if h.StreamID == 0 {
			returned = int(uint31(o.start[headerSize:]))
		}
	case http2.FrameHeaders, http2.FramePushPromise, http2.FrameContinuation:
		o.inHeaderBlock = !h.Flags.Has(http2.FlagHeadersEndHeaders)
	case http2.FrameSettings:
		o.sentSettings = true
	case http2.FrameGoAway:
		o.sentGoAway = true
	default:
	}
	o.have, o.remaining = 0, headerSize+int(h.Length)-o.have
	return n, returned
}

// Write queues p, and waits only while the queue is full. A later call returns the error of writing it.
func (c *conn) Write(p []byte) (int, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	total := 0
	for total < len(p) && c.err == nil {
		if c.space() <= 0 {
			c.written.Wait()
			continue
		}
		part := p[total:min(len(p), total+c.space())]
		trailers := c.server && c.out.endsStream && c.out.remaining > 0
		n, returned := c.out.advance(part)
		if trailers {
			c.addTrailers(part[:n])
		} else {
			c.enqueue(part[:n])
		}
		total += n
		c.setBuffered(c.buffered - returned)
		c.updateWindow()
	}
	for c.out.sentGoAway && (c.pending != nil || c.writing) && c.err == nil {
		c.written.Wait()
	}
	return total, c.err
}

// addTrailers collects a header block, and queues it once it is complete.
func (c *conn) addTrailers(p []byte) {
	if c.trailers = append(c.trailers, p...); c.out.remaining == 0 {
		restoreNames(c.trailers)
		c.enqueue(c.trailers)
		c.trailers = c.trailers[:0]
	}
}

func (c *conn) space() int {
	if c.pending == nil {
		return maxPending
	}
	return maxPending - len(c.pending.data)
}

func (c *conn) enqueue(p []byte) {
	if c.pending == nil {
		c.pending = writeBuffers.Get().(*writeBuffer)
		c.queued.Signal()
	}
	c.pending.data = append(c.pending.data, p...)
}

func (c *conn) fail(err error) {
	if c.err == nil {
		c.err = err
	}
	c.queued.Signal()
	c.written.Broadcast()
}

// writeLoop runs until writing fails or the connection is closed.
func (c *conn) writeLoop() {
	c.mu.Lock()
	defer c.mu.Unlock()
	for c.err == nil {
		if c.pending == nil {
			c.queued.Wait()
			continue
		}
		if len(c.pending.data) < smallBatch {
			c.mu.Unlock()
			runtime.Gosched()
			c.mu.Lock()
		}
		batch := c.pending
		c.pending, c.writing = nil, true
		c.updateWindow()
		c.written.Broadcast()
		c.mu.Unlock()

		_, err := c.Conn.Write(batch.data)
		batch.data = batch.data[:0]
		writeBuffers.Put(batch)

		c.mu.Lock()
		c.writing = false
		c.written.Broadcast()
		if err != nil {
			c.fail(err)
		}
	}
}

package eventstream

import (
	"bufio"
	"context"
	"encoding/json"
	"net/http"
	"sync"
	"time"
)

const (
	contentType  = "text/event-stream"
	writeTimeout = 30 * time.Second
	closeTimeout = time.Second // for the last writes of a stream that has ended
	bufferSize   = 16 << 10
)

// A writer frames events. After a write error, every call fails.
type writer struct {
	conn    *connection
	buffer  *bufio.Writer
	encoder *json.Encoder
	stop    func() bool
}

// newWriter sets the response headers. The end of ctx interrupts a blocked write.
func newWriter(ctx context.Context, w http.ResponseWriter) *writer {
	h := w.Header()
	h.Set("Content-Type", contentType)
	h.Set("X-Content-Type-Options", "nosniff")
	h.Set("Cache-Control", "no-store, no-transform")
	h.Set("X-Accel-Buffering", "no") // disables response buffering in nginx
	conn := &connection{response: w, control: http.NewResponseController(w)}
	buffer := bufio.NewWriterSize(conn, bufferSize)
	return &writer{conn: conn, buffer: buffer, encoder: json.NewEncoder(buffer), stop: context.AfterFunc(ctx, conn.end)}
}

// event buffers an event. Users' text may occur only in data, whose JSON has no line breaks.
func (w *writer) event(name, id string, data any) error {
	w.buffer.WriteString("event: " + name + "\n")
	if id != "" {
		w.buffer.WriteString("id: " + id + "\n")
	}
	w.buffer.WriteString("data: ")
	if err := w.encoder.Encode(data); err != nil {
		return err
	}
	return w.buffer.WriteByte('\n')
}

func (w *writer) flush() error { return w.buffer.Flush() }

// close must be called before the handler returns.
func (w *writer) close() {
	w.stop()
	w.conn.end()
}

// A connection flushes each write to the client within a deadline.
type connection struct {
	response http.ResponseWriter
	control  *http.ResponseController

	mu    sync.Mutex // guards ended and the deadline
	ended bool
}

func (c *connection) Write(b []byte) (int, error) {
	c.setDeadline(time.Now().Add(writeTimeout), false)
	defer c.setDeadline(time.Time{}, false) // in HTTP/2, a deadline also resets an idle stream
	n, err := c.response.Write(b)
	if err != nil {
		return n, err
	}
	return n, c.control.Flush()
}

func (c *connection) end() { c.setDeadline(time.Now().Add(closeTimeout), true) }

func (c *connection) setDeadline(deadline time.Time, final bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if !c.ended {
		c.ended = final
		c.control.SetWriteDeadline(deadline) // fails only for a closed connection or an in-memory response
	}
}

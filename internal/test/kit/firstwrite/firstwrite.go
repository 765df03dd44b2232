// Package firstwrite lets a test wait until a command has printed something.
package firstwrite

import "bytes"

// A Writer collects text, and closes Seen on the first write. It is not safe for concurrent use.
type Writer struct {
	Text bytes.Buffer
	Seen chan struct{}
}

// New returns an empty Writer.
func New() *Writer { return &Writer{Seen: make(chan struct{})} }

// Write implements io.Writer.
func (w *Writer) Write(p []byte) (int, error) {
	first := w.Text.Len() == 0
	n, err := w.Text.Write(p)
	if first { // Signal after writing, so that the waiter sees the text.
		close(w.Seen)
	}
	return n, err
}

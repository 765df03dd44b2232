package logging

import (
	"errors"
	"io"
	"log/slog"
	"time"
)

const (
	// asyncPause separates an AsyncWriter's writes, so that a busy log costs one system call for many lines.
	asyncPause = 5 * time.Millisecond
	// asyncDrainTimeout limits how long AsyncWriter.Close waits.
	asyncDrainTimeout = time.Second
)

// An AsyncWriter queues lines for a destination that may hang, and writes them in batches. It is safe for concurrent use.
type AsyncWriter struct{ queue *queue }

// NewAsyncWriter returns a writer, which the caller must close. It calls dropped for lines that do not fit in the queue or that out
// fails to write. dropped must not block.
func NewAsyncWriter(out io.WriteCloser, dropped func(lines int)) *AsyncWriter {
	return &AsyncWriter{newQueue(queueConfig{to: stream{out, out}, pause: asyncPause, dropped: dropped})}
}

// Write queues or drops a line, which must end in a newline. It never blocks or fails.
func (w *AsyncWriter) Write(line []byte) (int, error) {
	w.queue.add(slog.LevelInfo, line, false)
	return len(line), nil
}

// Close waits up to a second for the queued lines to be written and the destination to be closed. If the destination hangs,
// Close fails, and the goroutine ends once its writes return.
func (w *AsyncWriter) Close() error {
	w.queue.close()
	if drained, err := w.queue.drain(time.Now().Add(asyncDrainTimeout)); drained {
		return err
	}
	return errors.New("timed out writing the last log lines")
}

// Guard returns a writer that waits up to a second for each write to out, because the process may exit after any of them. After
// a timeout, it queues its input until out has caught up. It never fails, is safe for concurrent use, and need not be closed.
func Guard(out io.Writer) io.Writer {
	return guarded{newQueue(queueConfig{to: stream{out: out}, waits: true, dropped: func(int) {}})}
}

type guarded struct{ queue *queue }

func (g guarded) Write(text []byte) (int, error) {
	line := g.queue.add(slog.LevelInfo, text, false)
	g.queue.await(line, time.Now().Add(stallTimeout))
	return len(text), nil
}

// A stream is a destination without levels.
type stream struct {
	out    io.Writer
	closer io.Closer // nil leaves out open
}

func (s stream) write(_ slog.Level, text []byte) (int, error) { return s.out.Write(text) }

func (s stream) Close() error {
	if s.closer == nil {
		return nil
	}
	return s.closer.Close()
}

package logging

import (
	"errors"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// A faultyDisk hangs until resume is closed, and fails once it holds space bytes.
type faultyDisk struct {
	resume chan struct{}

	mu     sync.Mutex // guards the rest
	space  int
	text   string
	closed bool
}

func (d *faultyDisk) Write(p []byte) (int, error) {
	<-d.resume
	d.mu.Lock()
	defer d.mu.Unlock()
	n := min(len(p), d.space-len(d.text))
	d.text += string(p[:n])
	if n < len(p) {
		return n, errors.New("disk is full")
	}
	return n, nil
}

func (d *faultyDisk) Close() error {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.closed = true
	return nil
}

func TestAsyncWriterDropsLinesWhileTheDestinationHangs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		disk := &faultyDisk{resume: make(chan struct{}), space: 1 << 30}
		var dropped atomic.Int64
		w := NewAsyncWriter(disk, func(lines int) { dropped.Add(int64(lines)) })
		line := []byte(strings.Repeat("x", 1023) + "\n")
		w.Write(line)
		synctest.Wait() // the first line is in a write
		for range queueBytes/len(line) + 7 {
			w.Write(line)
		}
		if err := w.Close(); err == nil {
			t.Error("Close succeeded although the destination hangs")
		}
		w.Write(line)
		close(disk.resume)
		time.Sleep(time.Second)
		disk.mu.Lock()
		defer disk.mu.Unlock()
		if dropped.Load() != 8 || len(disk.text) != queueBytes+len(line) || !disk.closed {
			t.Errorf("dropped %d lines, wrote %d bytes, closed: %t", dropped.Load(), len(disk.text), disk.closed)
		}
	})
}

func TestAsyncWriterEndsAPartialLine(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		disk := &faultyDisk{resume: make(chan struct{}), space: 6}
		close(disk.resume)
		var dropped atomic.Int64
		w := NewAsyncWriter(disk, func(lines int) { dropped.Add(int64(lines)) })
		for _, lines := range []string{"one\ntwo\nthree\n", "four\n"} {
			w.Write([]byte(lines))
			time.Sleep(time.Second)
		}
		disk.mu.Lock()
		disk.space = 100
		disk.mu.Unlock()
		w.Write([]byte("five\n"))
		if err := w.Close(); err != nil {
			t.Fatal(err)
		}
		if disk.text != "one\ntw\nfive\n" || dropped.Load() != 3 {
			t.Errorf("wrote %q and dropped %d lines", disk.text, dropped.Load())
		}
	})
}

func TestAsyncOutputReportsDroppedLines(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		disk := &faultyDisk{resume: make(chan struct{}), space: 1 << 30}
		l, err := New(Config{Output: disk, AsyncOutput: true})
		if err != nil {
			t.Fatal(err)
		}
		for range 5 { // one is in a write, and one fits in the queue
			l.Slog().Info(strings.Repeat("x", queueBytes*2/3))
			synctest.Wait()
		}
		close(disk.resume)
		time.Sleep(time.Second)
		l.Slog().Info("last")
		if err := l.Close(); err != nil {
			t.Fatal(err)
		}
		if !strings.Contains(disk.text, "not accepting writes: lines=3 output=stdout\n") || !strings.HasSuffix(disk.text, "last\n") || disk.closed {
			t.Errorf("output ends in %q, closed: %t", disk.text[len(disk.text)-200:], disk.closed)
		}
	})
}

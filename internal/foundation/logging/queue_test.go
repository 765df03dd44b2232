package logging

import (
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
)

// A fakeSyslog records lines. Its writes block between hold and release.
type fakeSyslog struct {
	held  chan struct{} // full while writes are blocked
	lines []string
}

func newFakeSyslog() *fakeSyslog { return &fakeSyslog{held: make(chan struct{}, 1)} }

func (r *fakeSyslog) hold() { r.held <- struct{}{} }

func (r *fakeSyslog) release() { <-r.held }

func (r *fakeSyslog) write(_ slog.Level, line []byte) error {
	r.hold()
	defer r.release()
	r.lines = append(r.lines, string(line))
	return nil
}

func (r *fakeSyslog) Close() error { return r.write(0, []byte("closed")) }

func TestHungSyslogDoesNotBlockLogging(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newFakeSyslog()
		l, err := New(Config{Level: "info"})
		if err != nil {
			t.Fatal(err)
		}
		l.syslog = newQueue(r)
		r.hold()
		const sent = 3 * queueSize
		for i := range sent {
			l.Slog().Info(fmt.Sprintf("line %d", i))
			if i == 0 {
				synctest.Wait() // the writer blocks on this line, so it frees no queue slot later
			}
		}
		synctest.Wait()
		r.release()
		synctest.Wait()
		l.Slog().Info("after")
		if err := l.Close(); err != nil {
			t.Error(err)
		}
		delivered := len(r.lines) - 3 // the notice, "after" and "closed"
		want := fmt.Sprintf("[WARN]  agent: dropped log lines because syslog is not accepting writes: lines=%d\n", sent-delivered)
		if end := r.lines[delivered:]; end[0] != want || !strings.Contains(end[1], "after") || end[2] != "closed" {
			t.Errorf("got %q after %d lines, want %q", end, delivered, want)
		}
		if delivered < queueSize {
			t.Errorf("delivered %d lines, want at least %d", delivered, queueSize)
		}
	})
}

func TestCloseWithHungSyslog(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newFakeSyslog()
		q := newQueue(r)
		r.hold()
		if err := q.write(slog.LevelInfo, []byte("x")); err != nil {
			t.Fatal(err)
		}
		if err := q.Close(); err == nil {
			t.Error("Close did not report the unwritten line")
		}
		r.release()
	})
}

package logging

import (
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"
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
		l.outputs[syslogOutput] = l.newOutput("syslog", syslogDestination{r}, false)
		r.hold()
		const sent = 3 * queueBytes / 1024
		start := time.Now()
		for i := range sent {
			l.Slog().Info(strings.Repeat("x", 1024-len("[INFO]  agent: \n")))
			if i == 0 {
				synctest.Wait() // the writer blocks on this line, so it frees no queue slot later
			}
		}
		if waited := time.Since(start); waited > 0 {
			t.Errorf("logging waited %s", waited)
		}
		r.release()
		synctest.Wait()
		l.Slog().Info("after")
		if err := l.Close(); err != nil {
			t.Error(err)
		}
		delivered := len(r.lines) - 3 // the notice, "after" and "closed"
		want := fmt.Sprintf("[WARN]  agent: dropped log lines because the output was not accepting writes: lines=%d output=syslog\n", sent-delivered)
		if end := r.lines[delivered:]; end[0] != want || !strings.Contains(end[1], "after") || end[2] != "closed" {
			t.Errorf("got %q after %d lines, want %q", end, delivered, want)
		}
		if delivered != queueBytes/1024+1 {
			t.Errorf("delivered %d lines, want a full queue and one more", delivered)
		}
	})
}

// A pipe is an output that can hang.
type pipe struct{ *fakeSyslog }

func (p pipe) Write(text []byte) (int, error) { return len(text), p.write(0, text) }

func (p pipe) text() string {
	synctest.Wait()
	return strings.Join(p.lines, "")
}

// withPipes runs a test with a Logger that has a pipe as standard output, and another in place of its file.
func withPipes(t *testing.T, test func(t *testing.T, l *Logger, stdout, file pipe)) {
	synctest.Test(t, func(t *testing.T) {
		stdout, file := pipe{newFakeSyslog()}, pipe{newFakeSyslog()}
		l, err := New(Config{Output: stdout})
		if err != nil {
			t.Fatal(err)
		}
		l.outputs[fileOutput] = l.newOutput("file", stream{out: file}, true)
		test(t, l, stdout, file)
	})
}

func wantDuration(t *testing.T, want time.Duration, do func()) {
	t.Helper()
	start := time.Now()
	do()
	if got := time.Since(start); got != want {
		t.Errorf("took %s, want %s", got, want)
	}
}

func TestOnlyTheFirstCallWaitsForABlockedOutput(t *testing.T) {
	withPipes(t, func(t *testing.T, l *Logger, stdout, file pipe) {
		for range 2 { // the second time, the output has caught up
			stdout.hold()
			time.AfterFunc(maxWait/2, stdout.release)
			wantDuration(t, maxWait/2, func() { l.Slog().Info("slow") })

			stdout.hold()
			wantDuration(t, maxWait, func() { l.Slog().Info("first") })
			wantDuration(t, 0, func() {
				l.Print("banner\n")
				l.Slog().Info("second")
			})
			time.Sleep(stallTimeout)
			if got := file.text(); !strings.Contains(got, "second\n") || strings.Count(got, "output=stdout") != 1 || strings.Contains(got, "banner") {
				t.Errorf("the other output has %q", got)
			}
			stdout.release()
			if got := stdout.text(); strings.Replace(got, "banner\n", "", 2) != file.text() || !strings.Contains(got, "banner\n") {
				t.Errorf("got %q", got)
			}
		}
	})
}

func TestHungOutputsDelayAllCallersByOneWaitInTotal(t *testing.T) {
	withPipes(t, func(t *testing.T, l *Logger, stdout, file pipe) {
		stdout.hold()
		file.hold()
		wantDuration(t, maxWait, func() {
			var callers sync.WaitGroup
			for range 10 {
				callers.Go(func() { l.Slog().Info("line") })
			}
			callers.Wait()
		})
		stdout.release()
		file.release()
		if strings.Count(stdout.text(), "agent: line\n") != 10 || stdout.text() != file.text() {
			t.Errorf("got %q and %q", stdout.text(), file.text())
		}
	})
}

func TestOnlyAFullQueueDropsLinesAndAllAreCounted(t *testing.T) {
	withPipes(t, func(t *testing.T, l *Logger, stdout, file pipe) {
		l.SetLevel(slog.LevelError)
		huge := strings.Repeat("x", 2*burstBytes)
		if l.Slog().Error(huge); !strings.Contains(stdout.text(), huge) {
			t.Error("a working output lost a line that is larger than its queue")
		}
		stdout.hold()
		const sent = 3000
		line := strings.Repeat("y", 4096)
		wantDuration(t, maxWait, func() {
			for range sent {
				l.Slog().Error(line)
			}
		})
		stdout.release()
		written := strings.Count(stdout.text(), "y\n")
		notice := fmt.Sprintf("not accepting writes: lines=%d output=stdout\n", sent-written)
		if size := len(stdout.lines[1]); written != burstBytes/size+1 || !strings.HasSuffix(stdout.text(), notice) {
			t.Errorf("wrote %d lines of %d bytes, and then %q", written, size, stdout.lines[len(stdout.lines)-1])
		}
		if got := file.text(); strings.Count(got, "y\n") != sent || !strings.HasSuffix(got, notice) {
			t.Error("the other output lacks lines")
		}
		if q := l.outputs[streamOutput].queue; cap(q.pending.text)+cap(q.writing.text) > idleBytes {
			t.Error("the empty queue retains its buffers")
		}
	})
}

func TestCloseWaitsForAnOutputThatRecovers(t *testing.T) {
	withPipes(t, func(t *testing.T, l *Logger, _, file pipe) {
		file.hold()
		l.Slog().Info("first")
		l.Slog().Info("last")
		time.AfterFunc(3*time.Second, file.release)
		wantDuration(t, 3*time.Second, func() { _ = l.Close() })
		if got := file.text(); !strings.Contains(got, "last\n") {
			t.Errorf("got %q", got)
		}
	})
}

// A slowWriter calls a function during each write.
type slowWriter func()

func (w slowWriter) Write(text []byte) (int, error) {
	w()
	return len(text), nil
}

func TestBurstToASlowOutputLosesNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		written := 0
		l, err := New(Config{Output: slowWriter(func() {
			if written == 0 {
				time.Sleep(100 * time.Millisecond)
			}
			time.Sleep(time.Millisecond)
			written++
		})})
		if err != nil {
			t.Fatal(err)
		}
		line := strings.Repeat("x", 16<<10)
		sent := 0
		send := func(bytes int) {
			for range bytes / len(line) {
				start := time.Now()
				l.Slog().Info(line)
				sent++
				if waited := time.Since(start); waited > maxWait {
					t.Fatalf("line %d waited %s", sent, waited)
				}
			}
		}
		wantDuration(t, maxWait, func() { send(2 * queueBytes) })
		time.Sleep(100 * time.Millisecond)
		send(2 * burstBytes)
		if err := l.Close(); err != nil || written != sent {
			t.Errorf("wrote %d of %d lines: %v", written, sent, err)
		}
	})
}

func TestFlushDoesNotWaitForLaterLines(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const delay = 10 * time.Millisecond
		var l *Logger
		end := time.Now().Add(2 * drainTimeout)
		l, err := New(Config{AsyncOutput: true, Output: slowWriter(func() {
			time.Sleep(delay)
			if time.Now().Before(end) {
				l.Slog().Info("later") // the queue is never empty
			}
		})})
		if err != nil {
			t.Fatal(err)
		}
		l.Slog().Info("first")
		wantDuration(t, delay, l.Flush)
		time.Sleep(time.Until(end) + delay)
	})
}

func TestHungOutputsAreDrainedOnce(t *testing.T) {
	for _, restart := range []bool{false, true} {
		withPipes(t, func(t *testing.T, l *Logger, stdout, file pipe) {
			syslog := newFakeSyslog()
			l.outputs[syslogOutput] = l.newOutput("syslog", syslogDestination{syslog}, false)
			for _, o := range []*fakeSyslog{stdout.fakeSyslog, file.fakeSyslog, syslog} {
				o.hold()
				defer o.release()
			}
			l.Slog().Info("line")
			wantDuration(t, drainTimeout, func() {
				if restart {
					l.Flush()
				}
				if err := l.Close(); err != nil {
					t.Error(err)
				}
				l.Slog().Info("after Close")
			})
		})
	}
}

func TestGuard(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		stderr := pipe{newFakeSyslog()}
		w := Guard(stderr)
		stderr.hold()
		wantDuration(t, time.Second, func() {
			fmt.Fprint(w, "one ")
			fmt.Fprint(w, "two")
		})
		stderr.release()
		if got := stderr.text(); got != "one two" {
			t.Errorf("got %q", got)
		}
	})
}

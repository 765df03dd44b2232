package audit

import (
	"bytes"
	"encoding/json"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/goleak"

	"lictor/internal/foundation/logging"
	"lictor/internal/foundation/problem"
)

func file(path string) Sink {
	return Sink{Name: "test", Type: FileSink, File: logging.FileConfig{Path: path}}
}

// count returns the number of records per ID in the files.
func count(t *testing.T, paths ...string) map[string]int {
	t.Helper()
	seen := map[string]int{}
	for _, path := range paths {
		text, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		for line := range bytes.Lines(text) {
			var r struct{ Payload Event }
			if err := json.Unmarshal(line, &r); err != nil {
				t.Fatalf("%v in %q", err, line)
			}
			seen[r.Payload.ID]++
		}
	}
	return seen
}

// Every operation that begins gets two records, despite concurrent reloads.
func TestNoRecordIsLostByReloads(t *testing.T) {
	defer goleak.VerifyNone(t)
	dir := t.TempDir()
	l := New(Config{Log: slog.New(slog.DiscardHandler)})
	var paths []string
	for i := range 3 {
		paths = append(paths, filepath.Join(dir, fmt.Sprintf("%d.json", i)))
		if err := l.Reload(t.Context(), []Sink{file(paths[i])}); err != nil {
			t.Fatal(err)
		}
	}
	var started atomic.Int64
	var all sync.WaitGroup
	for range 8 {
		all.Go(func() {
			for range 500 {
				if o := l.Begin(HTTP, nil, Request{Operation: "GET", Endpoint: "/"}); o != nil {
					started.Add(1)
					o.End(Response{Status: "200"})
				}
			}
		})
	}
	for i := range 60 {
		sinks := []Sink{file(paths[i%3])}
		if i%7 == 3 {
			sinks = nil
		}
		if err := l.Reload(t.Context(), sinks); err != nil {
			t.Error(err)
		}
	}
	all.Wait()
	if err := l.Stop(); err != nil {
		t.Fatal(err)
	}
	seen := count(t, paths...)
	if int64(len(seen)) != started.Load() {
		t.Errorf("%d operations started, %d have records", started.Load(), len(seen))
	}
	for id, n := range seen {
		if n != 2 {
			t.Errorf("%s has %d records", id, n)
		}
	}
}

// A failing sink logs one error, counts its lost records and blocks no request.
func TestSinkThatFails(t *testing.T) {
	if _, err := os.Stat("/dev/full"); err != nil {
		t.Skip("there is no /dev/full here")
	}
	var text bytes.Buffer
	var lost, written atomic.Int64
	log := slog.New(slog.NewTextHandler(&text, nil))
	problems := problem.NewTracker(log, problem.Kinds())
	defer problems.Stop()
	var reported string // before Stop ends the problem
	l := New(Config{Log: log, Problems: problems, Written: func() { written.Add(1) },
		Lost: func() { lost.Add(1); reported = problems.LastError(problem.AuditFailed) }})
	if err := l.Reload(t.Context(), []Sink{file("/dev/full")}); err != nil {
		t.Fatal(err)
	}
	for range 10 {
		l.Record(DNS, nil, Request{}, Response{})
	}
	l.Stop()
	if lost.Load() != 10 || written.Load() != 0 || strings.Count(text.String(), "cannot write the audit log") != 1 || !strings.Contains(text.String(), "lost=10") {
		t.Errorf("%d lost, %d written\n%s", lost.Load(), written.Load(), &text)
	}
	if left := problems.List(); !strings.Contains(reported, "no space") || len(left) > 0 {
		t.Errorf("reported %q, and %+v remains after the sink was closed", reported, left)
	}
}

func TestRotation(t *testing.T) {
	dir := t.TempDir()
	l := New(Config{Log: slog.New(slog.DiscardHandler)})
	s := file(filepath.Join(dir, "audit.json"))
	s.File.MaxBytes, s.File.MaxFiles = 2000, 2
	if err := l.Reload(t.Context(), []Sink{s}); err != nil {
		t.Fatal(err)
	}
	for range 200 {
		l.Record(HTTP, nil, Request{Endpoint: "/"}, Response{Status: "200"})
	}
	l.Stop()
	names, _ := filepath.Glob(filepath.Join(dir, "audit*.json"))
	if len(names) != 3 {
		t.Errorf("%v", names)
	}
	for _, name := range names {
		info, _ := os.Stat(name)
		if info.Size() > 2000 || info.Mode().Perm() != 0o600 {
			t.Errorf("%s has %d bytes and mode %v", name, info.Size(), info.Mode())
		}
	}
	count(t, names...)
}

// A sink that cannot be opened changes nothing.
func TestSinkThatCannotBeOpened(t *testing.T) {
	path := filepath.Join(t.TempDir(), "audit.json")
	l := New(Config{Log: slog.New(slog.DiscardHandler)})
	if err := l.Reload(t.Context(), []Sink{file(path)}); err != nil {
		t.Fatal(err)
	}
	if err := l.Reload(t.Context(), []Sink{file(path + ".new"), file(path + "/below")}); err == nil || !strings.Contains(err.Error(), `audit.sink "test"`) {
		t.Errorf("%v", err)
	}
	if err := l.Reload(t.Context(), []Sink{file(path), {Name: "sys", Type: SyslogSink, Facility: "LOCAL9"}}); err == nil || !strings.HasPrefix(err.Error(), `audit.sink "sys": unknown syslog facility "LOCAL9"`) {
		t.Errorf("%v", err)
	}
	l.Record(HTTP, nil, Request{}, Response{})
	l.Stop()
	if n := len(count(t, path)); n != 1 {
		t.Errorf("%d records", n)
	}
}

// A blockedWriter blocks each write until it receives a value or is closed.
type blockedWriter chan struct{}

func (h blockedWriter) Write([]byte) error { <-h; return nil }
func (h blockedWriter) Close() error       { return nil }

// newBlockedLog returns an enabled log with n sinks that write to h.
func newBlockedLog(h blockedWriter, n int) *Log {
	l := New(Config{Log: slog.New(slog.DiscardHandler)})
	var all []*sink
	for i := range n {
		all = append(all, l.startSink(Sink{Name: fmt.Sprint(i), File: logging.FileConfig{Path: fmt.Sprint(i)}}, h))
	}
	l.replace(&sinkSet{all: all})
	l.enabled = true
	return l
}

// fill fills the queues of blocked sinks.
func fill(l *Log) {
	for range queueSize + 1 {
		l.Record(DNS, nil, Request{}, Response{})
		synctest.Wait() // until the sink is blocked on the first line
	}
}

// Blocked sinks delay a request by at most maxWait, in total over both records and all sinks.
func TestBlockedSinksDelayIsBounded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := make(blockedWriter)
		l := newBlockedLog(h, 3)
		fill(l)
		var all sync.WaitGroup
		request := func() {
			begin := time.Now()
			l.Begin(HTTP, nil, Request{}).End(Response{})
			if took := time.Since(begin); took > maxWait {
				t.Errorf("a request was delayed by %v", took)
			}
		}
		for i := range 100 {
			all.Go(func() {
				time.Sleep(time.Duration(i) * maxWait / 40)
				request()
			})
		}
		all.Wait()
		begin := time.Now()
		if request(); time.Since(begin) > 0 {
			t.Errorf("a later request still waited for %v", time.Since(begin))
		}
		close(h)
		if err := l.Stop(); err != nil {
			t.Error(err)
		}
	})
}

// A slow sink delays each request by at most maxWait.
func TestSlowSinkDelayIsBounded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := make(blockedWriter)
		l := newBlockedLog(h, 2)
		fill(l)
		slow := time.NewTicker(maxWait * 2 / 3)
		over := make(chan struct{})
		var all, writer sync.WaitGroup
		writer.Go(func() {
			for {
				select {
				case <-slow.C:
					select {
					case h <- struct{}{}:
					default:
					}
				case <-over:
					return
				}
			}
		})
		for range 20 {
			all.Go(func() {
				for range 10 {
					begin := time.Now()
					l.Begin(HTTP, nil, Request{}).End(Response{})
					if took := time.Since(begin); took > maxWait {
						t.Errorf("a request was delayed by %v", took)
					}
				}
			})
		}
		all.Wait()
		close(over)
		writer.Wait()
		close(h)
		if err := l.Stop(); err != nil {
			t.Error(err)
		}
	})
}

// Replacing or disabling a blocked sink delays requests by at most maxWait.
func TestReloadOfBlockedSinkDelayIsBounded(t *testing.T) {
	for name, wanted := range map[string][]Sink{"other sinks": {file(filepath.Join(t.TempDir(), "audit.json"))}, "off": nil} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				h := make(blockedWriter)
				l := newBlockedLog(h, 1)
				fill(l)
				var all sync.WaitGroup
				for i := range 40 {
					all.Go(func() {
						time.Sleep(time.Duration(i) * maxWait / 20)
						begin := time.Now()
						l.Begin(HTTP, nil, Request{}).End(Response{})
						if took := time.Since(begin); took > maxWait {
							t.Errorf("a request was delayed by %v", took)
						}
					})
				}
				time.Sleep(maxWait / 2)
				_ = l.Reload(t.Context(), wanted) // fails because records are still unwritten
				all.Wait()
				close(h)
				if err := l.Stop(); err != nil {
					t.Error(err)
				}
			})
		})
	}
}

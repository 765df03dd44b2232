package audit

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"lictor/internal/test/kit/tier"
)

func TestReloadAbandonsSinkThatDoesNotOpen(t *testing.T) {
	l, path := New(Config{Log: slog.New(slog.DiscardHandler)}), filepath.Join(t.TempDir(), "pipe.json")
	if err := syscall.Mkfifo(path, 0o600); err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), 100*time.Millisecond)
	defer cancel()
	if err := l.Reload(ctx, []Sink{file(path)}); !errors.Is(err, context.DeadlineExceeded) || !strings.Contains(err.Error(), path) || l.Enabled() {
		t.Errorf("got %v, want a timeout that names the file, and a disabled log", err)
	}
	if err := l.Stop(); err != nil {
		t.Error(err)
	}
	if reader, err := os.OpenFile(path, os.O_RDONLY|syscall.O_NONBLOCK, 0); err == nil { // releases the abandoned attempt
		reader.Close()
	}
}

// A named pipe without a reader takes the place of the deleted file, so that opening it again hangs.
func TestHungReplacementOfDeletedFileDelaysRequestsOnce(t *testing.T) {
	tier.Slow(t)
	var lost atomic.Int64
	l, path := New(Config{Log: slog.New(slog.DiscardHandler), Lost: func() { lost.Add(1) }}), filepath.Join(t.TempDir(), "audit.json")
	if err := errors.Join(l.Reload(t.Context(), []Sink{file(path)}), os.Remove(path), syscall.Mkfifo(path, 0o600)); err != nil {
		t.Fatal(err)
	}
	const excess = 100
	began := time.Now()
	for range queueSize + 1 + excess {
		l.Record(HTTP, nil, Request{}, Response{})
	}
	if took := time.Since(began); took > excess*maxWait/4 || lost.Load() < excess {
		t.Errorf("the requests took %s and lost %d records, want one wait of %s and %d lost", took, lost.Load(), maxWait, excess)
	}
	reader, err := os.OpenFile(path, os.O_RDWR, 0) // unlike O_RDONLY, it does not wait for a writer
	if err != nil {
		t.Fatal(err)
	}
	defer reader.Close()
	go io.Copy(io.Discard, reader) // returns after Close
	if err := l.Stop(); err != nil {
		t.Error(err)
	}
}

func TestAbandonedReopenIsNotApplied(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h, path := make(blockedWriter), filepath.Join(t.TempDir(), "audit.json")
		l := newBlockedLog(h, 1)
		l.Record(HTTP, nil, Request{}, Response{})
		if err := l.current.Load().all[0].reopen(t.Context(), file(path)); err == nil {
			t.Error("reopened a blocked sink")
		}
		close(h)
		if err := l.Stop(); err != nil {
			t.Error(err)
		}
		if _, err := os.Stat(path); err == nil {
			t.Error("the settings of the failed reload were applied")
		}
	})
}

func TestStopWaitsOnceForAllBlockedSinks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := make(blockedWriter)
		defer close(h)
		l := newBlockedLog(h, 3)
		l.Record(HTTP, nil, Request{}, Response{})
		began := time.Now()
		if err := l.Stop(); err == nil || time.Since(began) != drainTimeout {
			t.Errorf("got %v after %s, want an error after %s", err, time.Since(began), drainTimeout)
		}
	})
}

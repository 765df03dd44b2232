package audit

import (
	"context"
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"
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

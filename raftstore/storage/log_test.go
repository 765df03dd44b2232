package storage

import (
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
)

// A read reopens a WAL that a disk error left closed.
func TestLogIsOpenedAgainByReaders(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		fails := false
		r, err := newReopeningWAL(slog.New(slog.DiscardHandler), func() (raft.LogStore, func() error, error) {
			if fails {
				return nil, nil, syscall.ENOSPC
			}
			return raft.NewInmemStore(), func() error { return nil }, nil
		})
		if err != nil {
			t.Fatal(err)
		}
		fails = true
		if err := r.forceReopen(); err == nil || r.ready() {
			t.Fatal("the WAL opened on a failing disk")
		}
		if _, err := r.LastIndex(); err == nil {
			t.Error("read while it is not open")
		}
		fails = false
		time.Sleep(ReopenPause)
		if _, err := r.LastIndex(); err != nil || !r.ready() {
			t.Errorf("read when the disk works again: %v", err)
		}
		if err := r.Close(); err != nil {
			t.Fatal(err)
		}
		time.Sleep(ReopenPause)
		if _, err := r.LastIndex(); err == nil {
			t.Error("the WAL reopened after Close")
		}
	})
}

// The next write removes a separator whose deletion failed.
func TestSeparatorIsDeletedLater(t *testing.T) {
	syncs, fail := 0, 0
	s, err := openStore(t.TempDir(), BackendWAL, func(step string) error {
		if step == "sync" {
			if syncs++; syncs == fail {
				return syscall.EIO
			}
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	if err := s.Logs.StoreLogs(entries(1, 7, 10)); err != nil {
		t.Fatal(err)
	}
	fail = syncs + 2 // the deletion's sync
	if _, err := s.encrypted.rotate(); err == nil {
		t.Fatal("nothing failed")
	}
	if err := s.Logs.StoreLogs(entries(8, 1, 10)); err != nil {
		t.Error(err)
	}
}

// Deleting from an empty in-memory log changes nothing.
func TestDeletionFromAnEmptyLog(t *testing.T) {
	s, err := Open(&Config{Memory: NewMemory()})
	if err != nil {
		t.Fatal(err)
	}
	if err := s.Logs.DeleteRange(0, 5); err != nil {
		t.Fatal(err)
	}
	if last, err := s.Logs.LastIndex(); err != nil || last != 0 {
		t.Fatalf("last index is %d: %v", last, err)
	}
	if err := s.Logs.StoreLogs(entries(6, 1, 10)); err != nil {
		t.Error(err)
	}
}

func TestStorageErrorsNameThePath(t *testing.T) {
	file := filepath.Join(t.TempDir(), "file")
	if err := os.WriteFile(file, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	_, err := Open(&Config{Dir: file, RaftLog: hclog.NewNullLogger()})
	if err == nil || !strings.Contains(err.Error(), file) {
		t.Errorf("got %v", err)
	}
}

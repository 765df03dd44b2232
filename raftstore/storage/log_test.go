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

// Raft does not delete the log that a snapshot replaces if it finds the log empty or unreadable. Entries that it appends then must
// survive a restart, which discards a log that conflicts with the snapshot.
func TestAppendAfterSnapshotWithoutDeletion(t *testing.T) {
	for _, undone := range []bool{false, true} {
		var fault error
		dir := t.TempDir()
		s, err := openStore(dir, BackendWAL, func(step string) error { return map[string]error{"store": fault}[step] })
		if err != nil {
			t.Fatal(err)
		}
		check := func(err error) {
			t.Helper()
			if err != nil {
				t.Fatalf("undone truncation %v: %v", undone, err)
			}
		}
		check(s.Logs.StoreLogs([]*raft.Log{{Index: 1, Term: 1}, {Index: 2, Term: 1}}))
		if undone { // the old entries are only in memory
			check(s.Logs.DeleteRange(1, 2))
			if fault = syscall.EIO; s.Logs.StoreLog(&raft.Log{Index: 1, Term: 2}) == nil {
				t.Fatal("nothing failed")
			}
			fault = nil
		}
		sink, err := s.Snapshots.Create(1, 2, 2, raft.Configuration{}, 0, nil)
		check(err)
		check(sink.Close())
		check(s.Logs.StoreLog(&raft.Log{Index: 3, Term: 2}))
		check(s.Close())
		s, err = openStore(dir, BackendWAL, nil)
		check(err)
		if err := s.Logs.GetLog(3, new(raft.Log)); err != nil {
			t.Errorf("undone truncation %v: the appended entry is lost: %v", undone, err)
		}
		check(s.Close())
	}
}

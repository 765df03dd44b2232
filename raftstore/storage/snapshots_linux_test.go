package storage

import (
	"errors"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"syscall"
	"testing"

	"github.com/hashicorp/raft"
)

// withLimit runs do with a lower resource limit. The limit applies to the whole process, so the test must not be parallel.
func withLimit(t *testing.T, resource int, limit uint64, do func()) {
	t.Helper()
	var old syscall.Rlimit
	if err := syscall.Getrlimit(resource, &old); err != nil {
		t.Fatal(err)
	}
	if err := syscall.Setrlimit(resource, &syscall.Rlimit{Cur: limit, Max: old.Max}); err != nil {
		t.Fatal(err)
	}
	defer func() {
		if err := syscall.Setrlimit(resource, &old); err != nil {
			t.Fatal(err)
		}
	}()
	do()
}

func openTestStore(t *testing.T, dir string) *Store {
	t.Helper()
	s, err := openStore(dir, BackendWAL, nil)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = s.Close() })
	return s
}

func TestFailedSnapshotIsClosedAndDeleted(t *testing.T) {
	for name, end := range map[string]func(raft.SnapshotSink) error{"cancel": raft.SnapshotSink.Cancel, "close": raft.SnapshotSink.Close} {
		t.Run(name, func(t *testing.T) {
			dir := t.TempDir()
			s := openTestStore(t, dir)
			sink, err := s.Snapshots.Create(1, 2, 2, raft.Configuration{}, 0, nil)
			if err != nil {
				t.Fatal(err)
			}
			withLimit(t, syscall.RLIMIT_FSIZE, 1<<20, func() { _, err = sink.Write(make([]byte, 2<<20)) })
			if !errors.Is(err, syscall.EFBIG) {
				t.Fatalf("write: %v", err)
			}
			if err := end(sink); name == "close" && err == nil {
				t.Error("an incomplete snapshot was published")
			}
			snapshots := filepath.Join(dir, "snapshots")
			if left, err := os.ReadDir(snapshots); err != nil || len(left) > 0 {
				t.Errorf("left on disk: %v, %v", left, err)
			}
			descriptors, _ := filepath.Glob("/proc/self/fd/*")
			for _, fd := range descriptors {
				if target, _ := os.Readlink(fd); strings.HasPrefix(target, snapshots) {
					t.Errorf("still open: %s", target)
				}
			}
		})
	}
}

func TestAppendNeedsNoDescriptorAfterSnapshot(t *testing.T) {
	s := openTestStore(t, t.TempDir())
	if err := s.Logs.StoreLogs([]*raft.Log{{Index: 1, Term: 1}, {Index: 2, Term: 1}}); err != nil {
		t.Fatal(err)
	}
	sink, err := s.Snapshots.Create(1, 2, 1, raft.Configuration{}, 0, nil)
	if err != nil {
		t.Fatal(err)
	}
	if err := errors.Join(sink.Close(), s.Logs.DeleteRange(1, 2), s.Logs.StoreLog(&raft.Log{Index: 3, Term: 1})); err != nil {
		t.Fatal(err)
	}
	withLimit(t, syscall.RLIMIT_NOFILE, 0, func() {
		if _, err := s.Snapshots.Create(1, 3, 1, raft.Configuration{}, 0, nil); !errors.Is(err, syscall.EMFILE) {
			t.Errorf("create a snapshot: %v", err)
		}
		if err := s.Logs.StoreLog(&raft.Log{Index: 4, Term: 1}); err != nil {
			t.Errorf("append: %v", err)
		}
		if has, err := s.Has(2, 1); !has {
			t.Errorf("the snapshot's last entry is unknown: %v", err)
		}
	})
}

func TestSnapshotIsMeasuredAndRefusedWithoutSpace(t *testing.T) {
	s := openTestStore(t, t.TempDir())
	const huge = 1 << 60
	s.files.expectedSize.Store(huge) // as after a failed attempt that filled the disk
	if err := s.EnsureSpaceFor(func() (int64, error) { return huge, nil }); err == nil || !strings.Contains(err.Error(), "not enough disk space") {
		t.Errorf("a snapshot that cannot fit: %v", err)
	}
	if err := s.EnsureSpaceFor(func() (int64, error) { return 1000, nil }); err != nil {
		t.Errorf("a snapshot of a state that has shrunk: %v", err)
	}
}

func TestListedSnapshotsMatchTheDisk(t *testing.T) {
	s := openTestStore(t, t.TempDir())
	for _, index := range []uint64{5, 9, 7, 3} {
		sink, err := s.Snapshots.Create(1, index, 1, raft.Configuration{}, 0, nil)
		if err != nil {
			t.Fatal(err)
		}
		_, err = sink.Write([]byte("state"))
		if err := errors.Join(err, sink.Close()); err != nil {
			t.Fatal(err)
		}
		listed, _ := s.Snapshots.List()
		if stored, err := s.files.FileSnapshotStore.List(); err != nil || !reflect.DeepEqual(listed, stored) {
			t.Fatalf("after snapshot %d: listed %v, stored %v, %v", index, listed, stored, err)
		}
	}
}

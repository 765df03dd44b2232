package storage

import (
	"errors"
	"path/filepath"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/hashicorp/raft"
)

// The WAL accepts writes again once it can create its next segment.
func TestSegmentCreationFails(t *testing.T) {
	full, hasSpace := errors.New("no space left on device"), new(atomic.Bool) // raft-wal rotates segments in the background
	hasSpace.Store(true)
	c := testConfig(t.TempDir())
	c.Fault = func(step string) error {
		if step == "create" && !hasSpace.Load() {
			return full
		}
		return nil
	}
	log, closer, err := openWAL(c, c.Dir, newVolume(c))
	if err != nil {
		t.Fatal(err)
	}
	last, failed := 0, 0
	for round := range 60 {
		hasSpace.Store(round%20 < 10)
		if err := log.StoreLogs(entries(last+1, 3, 3000)); err == nil {
			last += 3
		} else if failed++; hasSpace.Load() || !errors.Is(err, full) {
			t.Fatalf("round %d: %v", round, err)
		}
	}
	if failed < 4 {
		t.Errorf("%d writes failed", failed)
	}
	var e raft.Log
	if err := log.GetLog(uint64(last), &e); !hasSpace.Load() && err == nil {
		t.Errorf("entry %d is read from a log that is not open", last)
	}
	if err := closer(); err != nil {
		t.Fatal(err)
	}
	checkAndAppend(t, c.Dir, last)
}

// Entries before a truncation survive a restart.
func TestDroppedEntries(t *testing.T) {
	dir := t.TempDir()
	for range 2 { // in the first and in a later segment
		log, closer, err := openWAL(testConfig(dir), dir, newVolume(testConfig(dir)))
		if err != nil {
			t.Fatal(err)
		}
		last, err := log.LastIndex()
		if err != nil {
			t.Fatal(err)
		}
		if err := log.StoreLogs(entries(int(last)+1, 20, 100)); err != nil {
			t.Fatal(err)
		}
		if err := log.DeleteRange(last+15, last+20); err != nil {
			t.Fatal(err)
		}
		if err := closer(); err != nil {
			t.Fatal(err)
		}
		checkAndAppend(t, dir, int(last)+14)
	}
	if names, err := filepath.Glob(filepath.Join(dir, "*.wal")); err != nil || len(names) != 3 {
		t.Errorf("files %v %v", names, err)
	}
}

// After a failed fsync the WAL starts a new segment, and a restart finds exactly the acknowledged entries.
func TestFailedSyncStartsNewSegment(t *testing.T) {
	dir := t.TempDir()
	fails := false
	s, err := openStore(dir, BackendWAL, func(step string) error {
		if step == "sync" && fails {
			fails = false
			return syscall.EIO
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	if err := s.Logs.StoreLogs(entries(1, 3, 100)); err != nil {
		t.Fatal(err)
	}
	before := lastSegment(t, filepath.Join(dir, "wal"))
	fails = true
	if err := s.Logs.StoreLogs(entries(4, 5, 100)); !errors.Is(err, syscall.EIO) {
		t.Fatalf("a sync that fails: %v", err)
	}
	if last, err := s.Logs.LastIndex(); err != nil || last != 3 {
		t.Fatalf("last index is %d: %v", last, err)
	}
	if err := s.Logs.StoreLogs(entries(4, 2, 50)); err != nil {
		t.Fatal(err)
	}
	if after := lastSegment(t, filepath.Join(dir, "wal")); after == before {
		t.Error("the file whose sync failed is written to")
	}
	for range 2 {
		if err := checkRange(s.Logs, 1, 5); err != nil {
			t.Fatal(err)
		}
		for i, size := range []int{100, 100, 100, 50, 50} {
			var e raft.Log
			if err := s.Logs.GetLog(uint64(i+1), &e); err != nil || len(e.Data) != size {
				t.Fatalf("entry %d has %d bytes: %v", i+1, len(e.Data), err)
			}
		}
		if err := s.Close(); err != nil {
			t.Fatal(err)
		}
		if s, err = openStore(dir, BackendWAL, nil); err != nil {
			t.Fatal(err)
		}
	}
	if err := s.Close(); err != nil {
		t.Fatal(err)
	}
}

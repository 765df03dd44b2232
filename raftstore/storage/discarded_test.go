package storage

import (
	"bytes"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/hashicorp/raft"
)

func noError(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// scheduleResync stores the entries up to last and snapshots at 5 and 10, and schedules a resync.
func scheduleResync(t *testing.T, c *Config, last int) {
	t.Helper()
	s, err := Open(c)
	noError(t, err)
	noError(t, s.Stable.SetUint64([]byte("CurrentTerm"), 1))
	noError(t, s.Logs.StoreLogs(entries(1, last, 100)))
	_, trans := raft.NewInmemTransport("")
	for _, index := range []uint64{5, 10} {
		sink, err := s.Snapshots.Create(1, index, 1, raft.Configuration{}, 1, trans)
		noError(t, err)
		_, err = fmt.Fprint(sink, "state at ", index)
		noError(t, err)
		noError(t, sink.Close())
	}
	noError(t, s.ScheduleResync(Position{1, uint64(last)}))
	noError(t, s.Close())
}

// resync opens a store, checks that it is empty and returns the discarded states.
func resync(t *testing.T, c *Config) []string {
	t.Helper()
	s, err := Open(c)
	noError(t, err)
	defer s.Close()
	if last, err := LastPosition(s.Logs, s.Snapshots); err != nil || last != (Position{}) {
		t.Fatalf("after the resync the store ends at %v: %v", last, err)
	}
	dirs, err := discardedDirs(c.Dir)
	noError(t, err)
	return dirs
}

// checkDiscarded opens a discarded state as an outage recovery does. It must have the snapshot at 10 and the log up to last.
func checkDiscarded(t *testing.T, c Config, dir string, last uint64) {
	t.Helper()
	c.Dir, c.PreserveLog, c.Fault = dir, true, nil
	s, err := Open(&c)
	noError(t, err)
	defer s.Close()
	noError(t, s.CheckComplete(&c))
	snapshots, err := s.Snapshots.List()
	if noError(t, err); len(snapshots) != 1 {
		t.Fatalf("got %d snapshots, want the latest", len(snapshots))
	}
	_, content, err := s.Snapshots.Open(snapshots[0].ID)
	noError(t, err)
	defer content.Close()
	if text, err := io.ReadAll(content); err != nil || string(text) != "state at 10" {
		t.Errorf("snapshot: %q, %v", text, err)
	}
	for index := uint64(11); index <= last; index++ {
		var e raft.Log
		if err := s.Logs.GetLog(index, &e); err != nil || !bytes.Equal(e.Data, entries(int(index), 1, 100)[0].Data) {
			t.Fatalf("entry %d: %v", index, err)
		}
	}
}

func TestResyncKeepsTheFirstAndTheLatestState(t *testing.T) {
	for _, backend := range []string{BackendWAL, BackendBolt} {
		t.Run(backend, func(t *testing.T) {
			c := testConfig(t.TempDir())
			c.Backend = backend
			var dirs []string
			for _, last := range []int{20, 30, 100} {
				scheduleResync(t, c, last)
				dirs = resync(t, c)
			}
			if len(dirs) != 2 || !strings.HasSuffix(dirs[0], "020") {
				t.Fatalf("got %v", dirs)
			}
			checkDiscarded(t, *c, dirs[0], 20)
			checkDiscarded(t, *c, dirs[1], 100)
		})
	}
}

func TestInterruptedResyncDoesNotOverwriteTheKeptState(t *testing.T) {
	c := testConfig(t.TempDir())
	scheduleResync(t, c, 20)
	s, err := Open(c)
	noError(t, err)
	noError(t, s.ScheduleResync(Position{1, 20})) // as after a crash before the last step
	noError(t, s.Close())
	checkDiscarded(t, *c, resync(t, c)[0], 20)
}

func TestResyncKeepsTheSnapshotIfTheLogDoesNotFit(t *testing.T) {
	c := testConfig(t.TempDir())
	scheduleResync(t, c, 20)
	c.Fault = func(step string) error {
		if step == "batch" {
			return syscall.ENOSPC
		}
		return nil
	}
	checkDiscarded(t, *c, resync(t, c)[0], 10)
}

func TestDiscardedStateStaysEncryptedAndKeepsItsKeyInUse(t *testing.T) {
	old := testConfig(t.TempDir())
	old.AtRest = newKeyring(t)
	scheduleResync(t, old, 20)
	dir := resync(t, old)[0]
	checkDiscarded(t, *old, dir, 20)
	if s, err := Open(testConfig(dir)); err == nil {
		s.Close()
		t.Error("the discarded state opens without its key")
	}

	c := *old
	c.AtRest = newKeyring(t)
	s, err := Open(&c) // the server does not need the old key
	noError(t, err)
	defer s.Close()
	id, _ := old.AtRest.Keys().PrimaryID()
	if usage, err := s.KeyUsage(); err != nil || len(usage.Discarded) != 1 || usage.Discarded[id.String()] != 1 {
		t.Errorf("key usage: %+v, %v", usage, err)
	}
	if err := s.Reencrypt(t.Context(), nil); err == nil || !strings.Contains(err.Error(), filepath.Dir(dir)) {
		t.Errorf("the rotation does not name the directory: %v", err)
	}
	noError(t, os.RemoveAll(dir))
	noError(t, s.Reencrypt(t.Context(), nil))
}

// A nearly full disk has no room for a second WAL segment.
func TestResyncDeletesTheWALBeforeCreatingASegment(t *testing.T) {
	c := testConfig(t.TempDir())
	scheduleResync(t, c, 20)
	stray := filepath.Join(c.Dir, "wal", "stray")
	noError(t, os.WriteFile(stray, nil, 0o600))
	resync(t, c)
	if found, err := exists(stray); found || err != nil {
		t.Errorf("the WAL was truncated, not deleted: %v", err)
	}
}

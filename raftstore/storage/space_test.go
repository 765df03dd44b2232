package storage

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/hashicorp/raft"
)

func TestOlderSnapshotMakesRoom(t *testing.T) {
	const size = 1 << 16
	c := testConfig(t.TempDir())
	stored := func() []string {
		files, _ := filepath.Glob(filepath.Join(c.Dir, "snapshots", "*", stateFile))
		return files
	}
	c.FreeSpace = func() (int64, bool) { return snapshotMargin + size*5/2 - size*int64(len(stored())), true }
	s, err := Open(c)
	noError(t, err)
	defer s.Close()
	var ids []string
	for index := range uint64(2) {
		sink, err := s.Snapshots.Create(1, index+1, 1, raft.Configuration{}, 0, nil)
		noError(t, err)
		_, err = sink.Write(make([]byte, size))
		noError(t, errors.Join(err, sink.Close()))
		ids = append(ids, sink.ID())
	}
	newer := stored()[1]
	expect := func(when string, next int64, refusal string, left int) {
		t.Helper()
		err := s.EnsureSpace(next)
		if (err == nil) != (refusal == "") || !strings.Contains(fmt.Sprint(err), refusal) {
			t.Errorf("%s: got %v, want %q", when, err, refusal)
		}
		if listed, _ := s.Snapshots.List(); len(listed) != left || len(stored()) != left || listed[0].ID != ids[1] || stored()[left-1] != newer {
			t.Fatalf("%s: %d snapshots are listed, and the disk has %v", when, len(listed), stored())
		}
	}
	expect("it fits anyway", size/4, "", 2)
	expect("deletion would not help", 2*size, "not enough disk space", 2)

	noError(t, os.WriteFile(newer, append(make([]byte, size-1), 1), 0o600))
	expect("the newer one is corrupt", size, "verify snapshot "+ids[1], 2)
	noError(t, os.WriteFile(newer, make([]byte, size), 0o600))

	_, first, errFirst := s.Snapshots.Open(ids[0])
	_, second, errSecond := s.Snapshots.Open(ids[0])
	noError(t, errors.Join(errFirst, errSecond))
	noError(t, first.Close())
	_ = first.Close() // must not count for the second reader
	expect("the older one is open", size, "in use", 2)
	noError(t, second.Close())

	expect("deletion helps", size, "", 1)
	expect("only the newest is left", 2*size, "not enough disk space", 1)
}

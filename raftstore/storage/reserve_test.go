package storage

import (
	"errors"
	"os"
	"path/filepath"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/hashicorp/raft"
)

func TestReserveRefusesOnlyCommandsThatTakeNewSpace(t *testing.T) {
	for name, test := range map[string]struct {
		backend     string
		freeAtStart int64
		want        error
	}{
		"preallocated segment": {BackendWAL, 1 << 30, nil},
		"growing segment":      {BackendWAL, 100, syscall.ENOSPC},
		"boltdb":               {BackendBolt, 100, syscall.ENOSPC},
	} {
		t.Run(name, func(t *testing.T) {
			var free atomic.Int64
			var commit atomic.Uint64
			free.Store(test.freeAtStart)
			c := testConfig(t.TempDir())
			c.Backend, c.SegmentSize, c.CommitIndex = test.backend, 4<<20, commit.Load
			c.FreeSpace = func() (int64, bool) { return free.Load(), true }
			s, err := Open(c)
			noError(t, err)
			defer s.Close()
			free.Store(100)
			s.volume.refresh()
			noError(t, s.Logs.StoreLogs(entries(1, 99, 10_000)))
			noError(t, s.Logs.StoreLogs(entries(100, 1, 10))) // the commit index is unknown
			commit.Store(100)
			noError(t, s.Logs.StoreLog(&raft.Log{Index: 101, Term: 2, Type: raft.LogNoop}))
			noError(t, s.Logs.StoreLog(&raft.Log{Index: 102, Term: 2, Type: raft.LogCommand}))
			second := &raft.Log{Index: 103, Term: 2, Type: raft.LogCommand}
			if err := s.Logs.StoreLog(second); !errors.Is(err, test.want) {
				t.Fatalf("got %v, want %v", err, test.want)
			}
			if test.want != nil {
				free.Store(1 << 30)
				noError(t, s.Logs.StoreLog(second))
			}
		})
	}
}

func TestBoltIsRewrittenOnlyIfNeededAndTheCopyFits(t *testing.T) {
	for _, test := range []struct {
		free               int64
		encrypted, shrinks bool
	}{{1 << 30, false, false}, {2 << 20, false, true}, {100, false, false}, {100, true, false}, {1 << 30, true, true}} {
		c := testConfig(t.TempDir())
		c.Backend, c.FreeSpace = BackendBolt, func() (int64, bool) { return test.free, true }
		if test.encrypted {
			c.AtRest = newKeyring(t)
		}
		s, err := Open(c)
		noError(t, err)
		noError(t, errors.Join(s.Sizes.StoreLogs(entries(1, 100, 30_000)), s.Sizes.DeleteRange(1, 99), s.Close()))
		s, err = Open(c)
		noError(t, err)
		noError(t, errors.Join(s.Logs.GetLog(100, new(raft.Log)), s.Close()))
		info, err := os.Stat(filepath.Join(c.Dir, "raft.db"))
		noError(t, err)
		if (info.Size() < 2<<20) != test.shrinks {
			t.Errorf("%+v: raft.db has %d bytes", test, info.Size())
		}
	}
}

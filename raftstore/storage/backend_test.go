package storage

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/hashicorp/raft"

	"lictor/internal/test/kit/tier"
)

var errKilled = errors.New("killed")

// openStore opens a store as a starting server does.
func openStore(dir, backend string, fault func(string) error) (*Store, error) {
	c := testConfig(dir)
	c.Backend, c.DisableLogCache, c.Fault = backend, true, fault
	return Open(c)
}

// openFilled opens a store with the entries 8 to 200.
func openFilled(t *testing.T, dir, backend string) *Store {
	t.Helper()
	s, err := openStore(dir, backend, nil)
	if err != nil {
		t.Fatal(err)
	}
	for i := range 4 {
		if err := s.Logs.StoreLogs(entries(1+i*50, 50, 1000)); err != nil {
			t.Fatal(err)
		}
	}
	if err := s.Logs.DeleteRange(1, 7); err != nil {
		t.Fatal(err)
	}
	return s
}

// checkFilled checks that a log has the entries that openFilled stored.
func checkFilled(t *testing.T, log raft.LogStore) {
	t.Helper()
	if err := checkRange(log, 8, 200); err != nil {
		t.Fatal(err)
	}
	for i := uint64(8); i <= 200; i++ {
		var e raft.Log
		if err := log.GetLog(i, &e); err != nil || len(e.Data) != 1000 || e.Data[0] != byte(i) || e.Index != i || e.Term != 1 {
			t.Fatalf("entry %d: %v", i, err)
		}
	}
}

// After an interrupted conversion, either backend opens the whole log.
func TestConversion(t *testing.T) {
	tier.Slow(t)
	for _, from := range []string{BackendWAL, BackendBolt} {
		for _, next := range []string{BackendWAL, BackendBolt} {
			for _, kill := range []string{"batch", "copied", "owned", "emptied", "never"} {
				t.Run(fmt.Sprint(from, " killed at ", kill, " then ", next), func(t *testing.T) {
					dir := t.TempDir()
					if err := openFilled(t, dir, from).Close(); err != nil {
						t.Fatal(err)
					}
					s, err := openStore(dir, otherBackend(from), func(step string) error {
						if step == kill {
							return errKilled
						}
						return nil
					})
					if kill != "never" && !errors.Is(err, errKilled) {
						t.Fatal(err)
					}
					if s != nil {
						checkFilled(t, s.Logs)
						if err := s.Close(); err != nil {
							t.Fatal(err)
						}
					}
					for range 2 {
						s, err := openStore(dir, next, nil)
						if err != nil {
							t.Fatal(err)
						}
						checkFilled(t, s.Logs)
						if err := s.Close(); err != nil {
							t.Fatal(err)
						}
					}
					if _, err := os.Stat(filepath.Join(dir, "wal")); (err == nil) != (next == BackendWAL) {
						t.Error("the WAL directory does not match the backend")
					}
				})
			}
		}
	}
}

// The log is found without a recorded owner.
func TestOwnerIsFound(t *testing.T) {
	for _, backend := range []string{BackendWAL, BackendBolt} {
		dir := t.TempDir()
		s := openFilled(t, dir, backend)
		if err := s.Stable.Set(ownerKey, nil); err != nil {
			t.Fatal(err)
		}
		if err := s.Close(); err != nil {
			t.Fatal(err)
		}
		s, err := openStore(dir, otherBackend(backend), nil)
		if err != nil {
			t.Fatal(err)
		}
		checkFilled(t, s.Logs)
		if err := s.Close(); err != nil {
			t.Fatal(err)
		}
	}
}

func TestConversionRefuses(t *testing.T) {
	dir := t.TempDir()
	s := openFilled(t, dir, BackendBolt)
	if err := s.Logs.DeleteRange(100, 110); err != nil {
		t.Fatal(err)
	}
	if err := s.Close(); err != nil {
		t.Fatal(err)
	}
	_, err := openStore(dir, BackendWAL, nil)
	if err == nil || !strings.Contains(err.Error(), "the log lacks entry 110") || !strings.Contains(err.Error(), "raft_logstore.backend") {
		t.Errorf("a gap: %v", err)
	}
	dir = t.TempDir()
	s = openFilled(t, dir, BackendBolt)
	if err := s.Stable.Set(ownerKey, nil); err != nil {
		t.Fatal(err)
	}
	if err := errors.Join(s.Close(), os.Mkdir(filepath.Join(dir, "wal"), 0o700)); err != nil {
		t.Fatal(err)
	}
	if _, err = openStore(dir, BackendWAL, nil); err == nil || !strings.Contains(err.Error(), "both raft.db and") {
		t.Errorf("two logs: %v", err)
	}
}

func TestCacheIsBounded(t *testing.T) {
	store := raft.NewInmemStore()
	c := newCache(store)
	if err := c.StoreLogs(entries(1, 600, 10)); err != nil {
		t.Fatal(err)
	}
	if c.next-c.first != cachedEntries {
		t.Errorf("%d entries", c.next-c.first)
	}
	if err := c.StoreLogs(entries(601, 20, 100<<10)); err != nil {
		t.Fatal(err)
	}
	if c.bytes > cachedBytes || c.next-c.first != 10 {
		t.Errorf("%d entries, %d bytes", c.next-c.first, c.bytes)
	}
	if err := c.StoreLog(&raft.Log{Index: 621, Data: make([]byte, 2*cachedBytes)}); err != nil || c.first != c.next {
		t.Error("an oversized entry stayed in the cache", err)
	}
	for _, i := range []uint64{1, 300, 600, 610, 620, 621} {
		var e raft.Log
		if err := c.GetLog(i, &e); err != nil || e.Index != i {
			t.Errorf("entry %d is %d: %v", i, e.Index, err)
		}
	}
	if err := c.DeleteRange(610, 621); err != nil {
		t.Fatal(err)
	}
	if err := c.GetLog(615, new(raft.Log)); !errors.Is(err, raft.ErrLogNotFound) {
		t.Errorf("a deleted entry: %v", err)
	}
	if err := c.StoreLogs(entries(610, 1, 10)); err != nil {
		t.Fatal(err)
	}
	var e raft.Log
	if err := c.GetLog(610, &e); err != nil || len(e.Data) != 10 {
		t.Errorf("a rewritten entry: %v", err)
	}
}

package raftstore

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"lictor/raftstore/storage"
)

// A server with incomplete storage refuses to start, names the missing part and the remedy, and changes nothing. It starts once the
// part is put back.
func TestMissingParts(t *testing.T) {
	for _, c := range []struct{ name, backend, part, wantErr string }{
		{"the log", storage.BackendWAL, "wal", "the log in "},
		{"WAL metadata", storage.BackendWAL, "wal/wal-meta.db", "the log in "},
		{"raft.db", storage.BackendWAL, "raft.db", "raft.db is missing, but there is a log"},
		{"raft.db with the log", storage.BackendBolt, "raft.db", "raft.db is missing, but there are snapshots"},
		{"the snapshots", storage.BackendWAL, "snapshots", "snapshots is missing, but the log begins at"},
		{"the snapshots of BoltDB", storage.BackendBolt, "snapshots", "snapshots is missing, but the log begins at"},
	} {
		t.Run(c.name, func(t *testing.T) {
			dir := t.TempDir()
			configure := func(conf *Config) { conf.Dir, conf.Backend, conf.TrailingLogs = dir, c.backend, 1 }
			n := open(t, configure)
			for range 5 {
				put(t, n, "a", "1")
			}
			if err := n.raft.Snapshot().Error(); err != nil {
				t.Fatal(err)
			}
			put(t, n, "a", "2")
			if err := n.Stop(); err != nil {
				t.Fatal(err)
			}
			part, away := filepath.Join(dir, c.part), filepath.Join(t.TempDir(), "away")
			if err := os.Rename(part, away); err != nil {
				t.Fatal(err)
			}
			for range 2 { // the first attempt must not create the missing part
				conf := testConfig(dir)
				conf.Backend = c.backend
				if n, err := Open(*conf); err == nil {
					n.Stop()
					t.Fatal("the server started with incomplete storage")
				} else if !strings.Contains(err.Error(), c.wantErr) || !strings.Contains(err.Error(), "remove all of "+dir) {
					t.Fatalf("the error lacks the missing part or the remedy: %v", err)
				}
			}
			if err := os.RemoveAll(part); err != nil { // at most an empty directory
				t.Fatal(err)
			}
			if err := os.Rename(away, part); err != nil {
				t.Fatal(err)
			}
			n = open(t, configure)
			if got := value(n, "a"); got != "2" {
				t.Errorf("the state is lost: %q", got)
			}
			if err := n.Stop(); err != nil {
				t.Error(err)
			}
		})
	}
}

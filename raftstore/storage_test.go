package raftstore

import (
	"bytes"
	"fmt"
	"log/slog"
	"testing"

	"lictor/raftstore/storage"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
)

func testConfig(dir string) *Config {
	return &Config{Schema: NewSchema(nil), Dir: dir, SegmentSize: 64 << 10, Log: slog.New(slog.DiscardHandler), RaftLog: hclog.NewNullLogger()}
}

func entries(from, n, size int) []*raft.Log {
	var out []*raft.Log
	for i := range n {
		data := bytes.Repeat([]byte{byte(from + i)}, size)
		out = append(out, &raft.Log{Index: uint64(from + i), Term: 1, Type: raft.LogCommand, Data: data})
	}
	return out
}

func otherBackend(backend string) string {
	if backend == storage.BackendWAL {
		return storage.BackendBolt
	}
	return storage.BackendWAL
}

// openStore opens a store as a starting server does.
func openStore(dir, backend string, fault func(string) error, options ...func(*storage.Config)) (*storage.Store, error) {
	c := testConfig(dir).storageConfig()
	c.Backend, c.DisableLogCache, c.Fault = backend, true, fault
	for _, option := range options {
		option(c)
	}
	return storage.Open(c)
}

// A server keeps its state when the backend changes in either direction.
func TestServerChangesBackend(t *testing.T) {
	dir := t.TempDir()
	var want []byte
	for i, backend := range []string{"wal", "boltdb", "wal"} {
		n := open(t, func(c *Config) { c.Dir, c.Backend = dir, backend })
		if i > 0 && !bytes.Equal(want, encodedState(t, n)) {
			t.Errorf("%s: the state differs", backend)
		}
		for k := range 100 {
			put(t, n, fmt.Sprint(i, "/", k), "value")
		}
		want = encodedState(t, n)
		if err := n.Stop(); err != nil {
			t.Fatal(err)
		}
	}
}

package verify

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"errors"
	"io"
	"log/slog"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"lictor/internal/schema"
	"lictor/internal/session"
	"lictor/internal/state"
	"lictor/internal/test/kit/proccluster"
	"lictor/internal/test/kit/tier"
	"lictor/raftstore"
	"lictor/raftstore/storage"
)

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// openFixture opens the Raft directory of the server in an upgrade fixture.
func openFixture(t *testing.T, archive string) *storage.Store {
	packed, err := os.ReadFile(archive)
	check(t, err)
	unzipped, err := gzip.NewReader(bytes.NewReader(packed))
	check(t, err)
	dir := t.TempDir()
	for files := tar.NewReader(unzipped); ; {
		header, err := files.Next()
		if errors.Is(err, io.EOF) {
			break
		}
		check(t, err)
		if name, ok := strings.CutPrefix(header.Name, "server/raft/"); ok && header.Typeflag == tar.TypeReg {
			content, err := io.ReadAll(files)
			check(t, err)
			check(t, os.MkdirAll(filepath.Dir(filepath.Join(dir, name)), 0o700))
			check(t, os.WriteFile(filepath.Join(dir, name), content, 0o600))
		}
	}
	store, err := storage.Open(&storage.Config{Dir: dir, SegmentSize: 1 << 20, Log: slog.New(slog.DiscardHandler), RaftLog: hclog.NewNullLogger()})
	check(t, err)
	t.Cleanup(func() { check(t, store.Close()) })
	return store
}

// Two replicas load a release's snapshot and apply its log. One also restarts from a snapshot of its own after every entry.
func TestSnapshotRoundTripsKeepTheHashOfReleasedData(t *testing.T) {
	tier.Slow(t)
	for _, release := range proccluster.Releases() {
		t.Run(release.Version, func(t *testing.T) {
			store := openFixture(t, filepath.Join("../../internal/test/e2e/upgrade/testdata", release.Version, "wal.tar.gz"))
			snapshots, err := store.Snapshots.List()
			check(t, err)
			machine := schema.New(new(session.Delays))
			var replicas [2]*state.DB
			for i := range replicas {
				_, content, err := store.Snapshots.Open(snapshots[0].ID)
				check(t, err)
				replicas[i], err = state.Open(machine.Tables...)
				check(t, errors.Join(err, replicas[i].Restore(content), content.Close()))
			}
			last, err := store.Logs.LastIndex()
			if check(t, err); last <= snapshots[0].Index {
				t.Fatal("the fixture has no log after its snapshot")
			}
			for index := snapshots[0].Index + 1; index <= last; index++ {
				var entry raft.Log
				if check(t, store.Logs.GetLog(index, &entry)); entry.Type != raft.LogCommand {
					continue
				}
				apply(t, machine, replicas[0], &entry)
				apply(t, machine, replicas[1], &entry)
				var snapshot bytes.Buffer
				_, err := replicas[1].Snapshot().WriteTo(&snapshot)
				check(t, errors.Join(err, replicas[1].Restore(&snapshot)))
				want, err := HashTables(t.Context(), replicas[0].Snapshot())
				check(t, err)
				got, err := HashTables(t.Context(), replicas[1].Snapshot())
				if check(t, err); !maps.Equal(got, want) || len(want) < 10 {
					t.Fatalf("at index %d: got %v, want %v", index, got, want)
				}
			}
		})
	}
}

func apply(t *testing.T, machine *raftstore.Schema, db *state.DB, entry *raft.Log) {
	_, cmd, err := raftstore.NewCodec(machine.Commands).Decode(entry.Data)
	check(t, err)
	tx := db.Write(entry.Index)
	defer tx.Abort()
	if _, err := machine.Cascades.Apply(tx, cmd); err == nil {
		tx.Commit()
	}
}

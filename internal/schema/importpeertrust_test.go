package schema

import (
	"io"
	"os"
	"path/filepath"
	"testing"

	"lictor/internal/peering/peermesh"
	"lictor/internal/snapshot"
	"lictor/internal/snapshot/consulsnap"
	"lictor/internal/state"
)

// The recorded snapshots have roots of Consul's built-in CA and of Vault, in primary and secondary datacenters.
func TestPeersAcceptTheRootsOfConsulSnapshots(t *testing.T) {
	paths, err := filepath.Glob("../snapshot/consulexport/testdata/*.snap")
	if err != nil || len(paths) == 0 {
		t.Fatal(paths, err)
	}
	for _, path := range paths {
		if trust, err := peermesh.TrustFor(importArchive(t, path), "dc1", "far"); trust == nil || err != nil {
			t.Errorf("%s: %+v, %v", path, trust, err)
		}
	}
}

func importArchive(t *testing.T, path string) *state.Tx {
	archive, err := os.Open(path)
	if err != nil {
		t.Fatal(err)
	}
	defer archive.Close()
	db, err := state.Open(Tables()...)
	if err != nil {
		t.Fatal(err)
	}
	current, tx := db.Read(), db.Write(1000)
	if _, err := snapshot.Read(archive, func(content io.Reader) error {
		in, err := consulsnap.NewReader(content)
		if err == nil {
			_, err = importConsul(tx, current, in)
		}
		return err
	}); err != nil {
		t.Fatal(err)
	}
	tx.Commit()
	return db.Read()
}

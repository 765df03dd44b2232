package storage

import (
	"os"
	"path/filepath"
	"testing"
)

func TestOnlyPartlyDeletedSnapshotsAreRemoved(t *testing.T) {
	f := &fileSnapshots{dir: filepath.Join(t.TempDir(), "snapshots")}
	kept := map[string]bool{
		"1-1-1/state.bin":     false,
		"1-2-2/state.bin":     true,
		"1-2-2/meta.json":     true,
		"1-3-3.tmp/state.bin": true, // still being written
		"other/notes.txt":     true,
		"notes.txt":           true,
	}
	for name := range kept {
		path := filepath.Join(f.dir, name)
		if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, nil, 0o644); err != nil {
			t.Fatal(err)
		}
	}
	if err := f.removePartlyDeleted(); err != nil {
		t.Fatal(err)
	}
	for name, want := range kept {
		if found, err := exists(filepath.Join(f.dir, name)); err != nil || found != want {
			t.Errorf("%s exists: %t, %v; want %t", name, found, err, want)
		}
	}
}

package storage

import (
	"errors"
	"os"
	"syscall"
	"testing"

	walfs "github.com/hashicorp/raft-wal/fs"
)

var _ osFile = (*walfs.File)(nil) // otherwise new segments would silently use fsync

// A countedFile counts its full syncs instead of making them.
type countedFile struct {
	*os.File
	fullSyncs int
}

func (f *countedFile) Sync() error {
	f.fullSyncs++
	return nil
}

func TestOnlyASegmentsFirstSyncIsFull(t *testing.T) {
	file, err := os.CreateTemp(t.TempDir(), "")
	if err != nil {
		t.Fatal(err)
	}
	counted := &countedFile{File: file}
	f := &walFile{WritableFile: counted, fs: new(walFS)}
	for range 3 {
		if err := f.Sync(); err != nil || counted.fullSyncs != 1 {
			t.Errorf("%d full syncs, error %v", counted.fullSyncs, err)
		}
	}
	if err := errors.Join(f.Close(), f.Sync()); !errors.Is(err, os.ErrClosed) {
		t.Errorf("sync of a closed file: %v", err)
	}
}

func TestFailedDataSyncIsPermanent(t *testing.T) {
	r, w, err := os.Pipe() // which the kernel cannot sync
	if err != nil {
		t.Fatal(err)
	}
	defer r.Close()
	defer w.Close()
	f := &walFile{WritableFile: &countedFile{File: w}, fs: new(walFS)}
	for _, want := range []error{nil, syscall.EINVAL, errUnsynced} {
		if err := f.Sync(); !errors.Is(err, want) {
			t.Errorf("got %v, want %v", err, want)
		}
	}
	if _, err := f.WriteAt([]byte("a"), 0); !errors.Is(err, errUnsynced) {
		t.Errorf("write after the failure: %v", err)
	}
}

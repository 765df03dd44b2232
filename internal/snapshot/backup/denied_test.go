package backup_test

import (
	"context"
	"io"
	"io/fs"
	"testing"

	"lictor/internal/snapshot/backup"
)

// A writeOnlyDirectory is a drop folder, whose files its writer may not read.
type writeOnlyDirectory struct{ backup.Directory }

func (writeOnlyDirectory) Open(_ context.Context, name string) (io.ReadCloser, error) {
	return nil, &fs.PathError{Op: "open", Path: name, Err: fs.ErrPermission}
}

func forEachWriteOnlyStore(t *testing.T, test func(t *testing.T, store backup.Store)) {
	t.Run("directory", func(t *testing.T) { test(t, writeOnlyDirectory{backup.Directory(t.TempDir())}) })
	t.Run("bucket", func(t *testing.T) {
		f, s := startS3(t)
		f.readErrorCode = "AccessDenied"
		test(t, openBucket(t, s.URL, secretKey))
	})
}

func TestSnapshotThatMayNotBeReadIsKeptAndCounts(t *testing.T) {
	forEachWriteOnlyStore(t, func(t *testing.T, store backup.Store) {
		const oldest, older = "consul-c1-20200101T000000.000Z.snap", "consul-c1-20210101T000000.000Z.snap"
		put(t, store, oldest)
		put(t, store, older)
		job := newJob(store)
		job.Place = "there"
		last, err := job.Run(t.Context())
		if err != nil || last.Verified() || last.Destination() != "there" || last.Index != 7 || last.Size != 4 {
			t.Fatalf("%+v, %v", last, err)
		}
		if got := listNames(t, store); got != older+" "+last.Name {
			t.Errorf("the store has %q", got)
		}
	})
}

func TestSnapshotThatMayNotBeReadGetsTheStaticName(t *testing.T) {
	forEachWriteOnlyStore(t, func(t *testing.T, store backup.Store) {
		job := newJob(store)
		job.Static = "latest.snap"
		for range 2 {
			last, err := job.Run(t.Context())
			if err != nil || last.Verified() || last.Name != job.Static {
				t.Fatalf("%+v, %v", last, err)
			}
			if got := listNames(t, store); got != job.Static {
				t.Errorf("the store has %q", got)
			}
		}
	})
}

func TestOtherReadErrorsDiscardTheSnapshot(t *testing.T) {
	f, s := startS3(t)
	f.readErrorCode = "InvalidObjectState"
	store := openBucket(t, s.URL, secretKey)
	if last, err := newJob(store).Run(t.Context()); err == nil || last != nil {
		t.Errorf("%+v, %v", last, err)
	}
	if got := listNames(t, store); got != "" {
		t.Errorf("the store has %q", got)
	}
}

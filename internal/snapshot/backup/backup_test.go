package backup_test

import (
	"context"
	"errors"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"lictor/internal/snapshot/backup"
	"lictor/internal/state"
	"lictor/raftstore"
)

// forEachStore runs a test against a directory and a bucket.
func forEachStore(t *testing.T, test func(t *testing.T, store backup.Store)) {
	t.Run("directory", func(t *testing.T) { test(t, backup.Directory(t.TempDir())) })
	t.Run("bucket", func(t *testing.T) {
		_, s := startS3(t)
		test(t, openBucket(t, s.URL, secretKey))
	})
}

func newJob(store backup.Store) *backup.Job {
	return &backup.Job{Store: store, Cluster: "c1", Retain: 2,
		Save: func(_ context.Context, w io.Writer) (uint64, error) {
			_, err := io.WriteString(w, "good")
			return 7, err
		},
		Verify: func(r io.Reader) (uint64, error) {
			if b, err := io.ReadAll(r); err != nil || string(b) != "good" {
				return 0, errors.New("damaged")
			}
			return 7, nil
		}}
}

func listNames(t *testing.T, store backup.Store) string {
	t.Helper()
	all, err := store.List(t.Context(), "")
	if err != nil {
		t.Fatal(err)
	}
	return strings.Join(all, " ")
}

func put(t *testing.T, store backup.Store, name string) {
	t.Helper()
	if _, err := store.Put(t.Context(), name, func(w io.Writer) error { _, err := io.WriteString(w, "good"); return err }); err != nil {
		t.Fatal(err)
	}
}

// Retention removes only this cluster's snapshots, oldest first, and counts those with future timestamps separately.
func TestRetention(t *testing.T) {
	forEachStore(t, func(t *testing.T, store backup.Store) {
		unrelated := []string{"consul-c2-20200101T000000.000Z.snap", "consul-c1-notes.snap", "consul-c1-20200101T000000.000Z.txt", "mine"}
		own := []string{"consul-c1-20200101T000000.000Z.snap", "consul-c1-29980101T000000.000Z.snap",
			"consul-c1-20210101T000000.000Z.snap", "consul-c1-29990101T000000.000Z.snap"}
		for _, name := range append(unrelated, own...) {
			put(t, store, name)
		}
		last, err := newJob(store).Run(t.Context())
		if err != nil || last.Index != 7 || last.Size != 4 {
			t.Fatalf("%+v, %v", last, err)
		}
		got := listNames(t, store)
		for _, name := range append(unrelated, last.Name, own[2], own[3]) {
			if !strings.Contains(got, name) {
				t.Errorf("%s is gone: %s", name, got)
			}
		}
		for _, name := range own[:2] {
			if strings.Contains(got, name) {
				t.Errorf("%s is still there", name)
			}
		}
	})
}

// A snapshot that fails verification is removed, and older ones remain.
func TestCorruptSnapshotIsDiscarded(t *testing.T) {
	forEachStore(t, func(t *testing.T, store backup.Store) {
		old := "consul-c1-20200101T000000.000Z.snap"
		put(t, store, old)
		job := newJob(store)
		job.Retain = 1
		job.Save = func(_ context.Context, w io.Writer) (uint64, error) {
			_, err := io.WriteString(w, "bad")
			return 7, err
		}
		if last, err := job.Run(t.Context()); err == nil || last != nil {
			t.Errorf("%+v, %v", last, err)
		}
		job.Save = func(_ context.Context, w io.Writer) (uint64, error) {
			_, err := io.WriteString(w, "good")
			return 8, err
		}
		if last, err := job.Run(t.Context()); err == nil || last != nil {
			t.Errorf("another index: %+v, %v", last, err)
		}
		if got := listNames(t, store); got != old {
			t.Errorf("the store has %q", got)
		}
	})
}

// A snapshot gets the static name only after verification.
func TestStaticName(t *testing.T) {
	forEachStore(t, func(t *testing.T, store backup.Store) {
		job := newJob(store)
		job.Static = "latest.snap"
		unrelated := []string{"latest.snap.new.txt", "latest.snap.old"}
		leftover := "latest.snap.new.20200101T000000.000Z.snap" // left by a crash
		for _, name := range append(unrelated, leftover) {
			put(t, store, name)
		}
		for range 2 {
			if last, err := job.Run(t.Context()); err != nil || last.Name != "latest.snap" || last.Size != 4 {
				t.Fatalf("%+v, %v", last, err)
			}
		}
		job.Save = func(_ context.Context, w io.Writer) (uint64, error) {
			_, err := io.WriteString(w, "bad")
			return 7, err
		}
		if last, err := job.Run(t.Context()); err == nil || last != nil {
			t.Errorf("damaged: %+v, %v", last, err)
		}
		if got := listNames(t, store); got != "latest.snap "+strings.Join(unrelated, " ") {
			t.Errorf("the store has %q", got)
		}
		r, err := store.Open(t.Context(), "latest.snap")
		if err != nil {
			t.Fatal(err)
		}
		defer r.Close()
		if b, err := io.ReadAll(r); err != nil || string(b) != "good" {
			t.Errorf("the snapshot is %q, %v", b, err)
		}
	})
}

// A noRenameStore fails every Rename.
type noRenameStore struct{ backup.Store }

func (noRenameStore) Rename(context.Context, string, string) error {
	return errors.New("rename failed")
}

// If the rename fails, the new snapshot keeps its temporary name and the previous one remains.
func TestStaticNameRenameFailure(t *testing.T) {
	forEachStore(t, func(t *testing.T, store backup.Store) {
		put(t, store, "latest.snap")
		job := newJob(noRenameStore{store})
		job.Static = "latest.snap"
		for range 2 {
			if last, err := job.Run(t.Context()); err == nil || last != nil {
				t.Fatalf("%+v, %v", last, err)
			}
		}
		if got := strings.Fields(listNames(t, store)); len(got) != 2 || got[0] != "latest.snap" || !strings.HasPrefix(got[1], "latest.snap.new.2") {
			t.Errorf("the store has %q", got)
		}
	})
}

func TestDirectoryFileModeAndTempCleanup(t *testing.T) {
	dir := t.TempDir()
	leftover := filepath.Join(dir, "consul-c1-20200101T000000.000Z.snap.tmp-1")
	for _, name := range []string{leftover, filepath.Join(dir, "other.snap.tmp-1")} {
		if err := os.WriteFile(name, nil, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	last, err := newJob(backup.Directory(dir)).Run(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	if info, err := os.Stat(filepath.Join(dir, last.Name)); err != nil || info.Mode().Perm() != 0o600 {
		t.Errorf("%v, %v", info, err)
	}
	if got := listNames(t, backup.Directory(dir)); got != last.Name+" other.snap.tmp-1" {
		t.Errorf("the store has %q", got)
	}
}

func TestDue(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		now := time.Now()
		at := func(d time.Duration) *backup.Last { return &backup.Last{Time: now.Add(d).UnixNano()} }
		for _, c := range []struct {
			last *backup.Last
			want time.Duration
		}{{nil, 0}, {at(-2 * time.Hour), -time.Hour}, {at(-time.Minute), 59 * time.Minute}, {at(24 * time.Hour), 0}} {
			if got := backup.Due(c.last, time.Hour, now).Sub(now); got != c.want {
				t.Errorf("%+v: due in %s, want %s", c.last, got, c.want)
			}
		}
	})
}

func TestNoteIgnoresOlderSnapshotUntilFinalized(t *testing.T) {
	log, err := state.NewLocal(1, append(backup.Tables(), raftstore.FinalizedReleases)...)
	if err != nil {
		t.Fatal(err)
	}
	for _, at := range []int64{5, 9, 7} {
		if _, err := log.Apply(t.Context(), &backup.Note{Last: backup.Last{Name: "a", Time: at}}); err != nil {
			t.Fatal(err)
		}
	}
	if last := backup.Newest(log.DB().Read()); last.Time != 9 {
		t.Errorf("newest snapshot has time %d, want 9", last.Time)
	}
}

// Failures are counted until an attempt succeeds, and do not erase the last verified snapshot.
func TestNoteCountsFailures(t *testing.T) {
	log, err := state.NewLocal(1, backup.Tables()...)
	if err != nil {
		t.Fatal(err)
	}
	a, b := backup.Last{Name: "a", Place: "here", Time: 5}, backup.Last{Name: "b", Place: "there", Time: 6}
	for i, c := range []struct {
		note     backup.Note
		name     string
		failures int
	}{
		{backup.Note{Error: "refused"}, "", 1},
		{backup.Note{Last: a}, "a", 0},
		{backup.Note{Error: "refused"}, "a", 1},
		{backup.Note{Last: b, Error: "cannot list"}, "b", 2},
		{backup.Note{Last: backup.Last{Name: "c", Time: 7}}, "c", 0},
	} {
		if _, err := log.Apply(t.Context(), &c.note); err != nil {
			t.Fatal(err)
		}
		tx := log.DB().Read()
		if got := backup.Status(tx); got.Name != c.name || got.Failures != c.failures || got.Error != c.note.Error || got.Place != c.note.Last.Place && c.note.Last.Name != "" {
			t.Errorf("after note %d: %+v", i, got)
		}
		if (backup.Newest(tx) == nil) != (c.name == "") {
			t.Errorf("after note %d the newest is %+v", i, backup.Newest(tx))
		}
	}
}

func TestCheckExists(t *testing.T) {
	forEachStore(t, func(t *testing.T, store backup.Store) {
		job := newJob(store)
		last, err := job.Run(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		if err := job.CheckExists(t.Context(), last); err != nil {
			t.Error(err)
		}
		if err := store.Remove(t.Context(), last.Name); err != nil {
			t.Fatal(err)
		}
		if job.CheckExists(t.Context(), last) == nil {
			t.Error("a removed snapshot is reported to exist")
		}
	})
}

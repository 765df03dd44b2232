package local

import (
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"lictor/catalog"
)

// clean removes the store's empty directories.
func (d *diskFixture) clean() {
	for _, dir := range slices.Backward(storeDirs()) {
		_ = os.Remove(filepath.Join(d.DataDir, dir)) // fails unless it is empty
	}
}

func TestRemovedDirectoriesAreCreatedAgain(t *testing.T) {
	onDisk(t, func(t *testing.T, d *diskFixture) {
		var log strings.Builder
		d.persister.disk.log = slog.New(slog.NewTextHandler(&log, nil))
		d.beforeSync(func(path string) error { // a real fsync needs its directory
			_, err := os.Stat(path)
			return err
		})
		wantWarnings := func(want int) {
			t.Helper()
			if got := strings.Count(log.String(), "created it again"); got != want {
				t.Errorf("%d warnings, want %d: %s", got, want, &log)
			}
			log.Reset()
		}

		d.clean()
		_, err := d.persister.disk.files() // as a rotation of the encryption key does
		d.must(err)
		wantWarnings(3)

		d.clean()
		_, err = d.persister.disk.commit([]fileUpdate{{key: key{serviceKind, "gone"}, resync: true}})
		d.must(err)
		wantWarnings(3)

		d.clean()
		d.register(withCheck("web", 1, "c"))
		d.wantConsistent()
		wantWarnings(3)

		d.clean()
		d.must(d.UpdateCheck(t.Context(), "c", catalog.Passing, ""))
		d.wantAfterCrash("c", catalog.Passing)
		wantWarnings(1)

		d.register(withCheck("db", 2, "d"))
		wantWarnings(0)
	})
}

func TestRegistrationFailsUntilANewDirectoryIsDurable(t *testing.T) {
	onDisk(t, func(t *testing.T, d *diskFixture) {
		var works atomic.Bool
		d.beforeSync(func(path string) error {
			if path == d.DataDir && !works.Load() {
				return errDisk
			}
			return nil
		})
		d.clean()
		for range 2 { // the second one finds the directories
			if d.put(withCheck("web", 1, "c"))() == nil {
				t.Error("the registration succeeded")
			}
		}
		works.Store(true)
		d.register(withCheck("web", 1, "c"))
	})
}

func TestRemovedDataDirectoryIsNotCreatedAgain(t *testing.T) {
	onDisk(t, func(t *testing.T, d *diskFixture) {
		d.must(os.RemoveAll(d.DataDir))
		if err := d.put(withCheck("web", 1, "c"))(); err == nil || d.persister.disk.has(d.DataDir) {
			t.Errorf("the data directory was created again: %v", err)
		}
	})
}

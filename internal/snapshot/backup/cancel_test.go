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
)

// A hookedStore calls hook after each listing and before each removal.
type hookedStore struct {
	backup.Store
	hook func(ctx context.Context, step string)
}

func (s hookedStore) List(ctx context.Context, prefix string) ([]string, error) {
	defer s.hook(ctx, "list")
	return s.Store.List(ctx, prefix)
}

func (s hookedStore) Remove(ctx context.Context, name string) error {
	s.hook(ctx, "remove")
	return s.Store.Remove(ctx, name)
}

// A backup that resumes after it was abandoned leaves every file in place, because another leader may use the directory by then.
func TestAbandonedBackupRenamesAndDeletesNothing(t *testing.T) {
	for _, static := range []string{"", "latest.snap"} {
		for _, hangsAt := range []string{"start", "save", "verify", "list", "remove"} {
			t.Run(static+"/"+hangsAt, func(t *testing.T) {
				dir := backup.Directory(t.TempDir())
				synctest.Test(t, func(t *testing.T) {
					for _, name := range []string{"consul-c1-19990101T000000.000Z.snap", "latest.snap.new.19990101T000000.000Z.snap"} {
						put(t, dir, name)
					}
					if err := os.WriteFile(filepath.Join(string(dir), "consul-c1-19990102T000000.000Z.snap.tmp-1"), nil, 0o600); err != nil {
						t.Fatal(err)
					}
					ctx, cancel := context.WithCancel(t.Context())
					defer cancel()
					var before string
					hang := func(_ context.Context, step string) {
						if step == hangsAt && before == "" {
							cancel()
							time.Sleep(time.Minute)
							before = listNames(t, dir)
						}
					}
					job := newJob(hookedStore{dir, hang})
					job.Static, job.Retain = static, 1
					save, verify := job.Save, job.Verify
					job.Save = func(ctx context.Context, w io.Writer) (uint64, error) { defer hang(ctx, "save"); return save(ctx, w) }
					job.Verify = func(r io.Reader) (uint64, error) { hang(ctx, "verify"); return verify(r) }
					hang(ctx, "start")
					if _, err := job.Run(ctx); err == nil {
						t.Error("the backup succeeded")
					}
					if after := listNames(t, dir); after != before {
						t.Errorf("the directory had %q, and now has %q", before, after)
					}
				})
			})
		}
	}
}

// A canceled backup in a working directory stops at its next write or read, and removes its own file.
func TestCanceledBackupCleansUp(t *testing.T) {
	for _, step := range []string{"save", "verify"} {
		synctest.Test(t, func(t *testing.T) {
			dir := backup.Directory(t.TempDir())
			ctx, cancel := context.WithCancel(t.Context())
			defer cancel()
			job := newJob(dir)
			var ioErr error
			if step == "save" {
				job.Save = func(_ context.Context, w io.Writer) (uint64, error) {
					cancel()
					_, ioErr = io.WriteString(w, "good")
					return 7, ioErr
				}
			} else {
				job.Verify = func(r io.Reader) (uint64, error) {
					cancel()
					_, ioErr = io.ReadAll(r)
					return 7, ioErr
				}
			}
			_, _ = job.Run(ctx)
			if got := listNames(t, dir); got != "" || !errors.Is(ioErr, context.Canceled) {
				t.Errorf("%s returned %v, and the directory has %q", step, ioErr, got)
			}
		})
	}
}

func TestDiscardEndsSoonAfterCancel(t *testing.T) {
	dir := backup.Directory(t.TempDir())
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), 3*time.Second)
		defer cancel()
		job := newJob(hookedStore{dir, func(ctx context.Context, _ string) { <-ctx.Done() }})
		job.Verify = func(io.Reader) (uint64, error) { return 0, errors.New("damaged") }
		start := time.Now()
		if _, err := job.Run(ctx); err == nil || !strings.Contains(err.Error(), "damaged") || time.Since(start) != 4*time.Second {
			t.Errorf("after %s: %v", time.Since(start), err)
		}
	})
}

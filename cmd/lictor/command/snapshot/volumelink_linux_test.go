package snapshot

import (
	"errors"
	"os"
	"path/filepath"
	"syscall"
	"testing"
)

// volumeBackup creates a backup on another file system than that of t.TempDir.
func volumeBackup(t *testing.T) string {
	dir, err := os.MkdirTemp("/dev/shm", "lictor")
	if err != nil {
		t.Skip(err)
	}
	t.Cleanup(func() { os.RemoveAll(dir) })
	path := filepath.Join(dir, "backup.snap")
	if err := os.WriteFile(path, []byte("older"), 0o600); err != nil {
		t.Fatal(err)
	}
	if !errors.Is(os.Link(path, filepath.Join(t.TempDir(), "probe")), syscall.EXDEV) {
		t.Skip("needs two file systems")
	}
	return path
}

func linkTo(t *testing.T, target, name string) string {
	link := filepath.Join(t.TempDir(), name)
	if err := os.Symlink(target, link); err != nil {
		t.Fatal(err)
	}
	return link
}

func TestSaveFollowsVolumeLink(t *testing.T) {
	target := volumeBackup(t)
	link := linkTo(t, target, "backup.snap")
	for _, content := range []string{"first", "second"} {
		path, kept, err := destination(link, false)
		if err != nil || kept != "" {
			t.Fatalf("kept %q: %v", kept, err)
		}
		if err := errors.Join(os.WriteFile(path+".new", []byte(content), 0o600), os.Rename(path+".new", path)); err != nil {
			t.Fatal(err)
		}
		for name, want := range map[string]string{target: content, target + ".orig": "older"} {
			if got, err := os.ReadFile(name); string(got) != want {
				t.Errorf("%s holds %q, want %q: %v", name, got, want, err)
			}
		}
	}
}

func TestSaveReplacesOtherLinks(t *testing.T) {
	target := volumeBackup(t)
	local := filepath.Join(t.TempDir(), "backup.snap")
	indirect := volumeBackup(t)
	if err := errors.Join(os.WriteFile(local, []byte("older"), 0o600), os.Remove(indirect), os.Symlink(target, indirect)); err != nil {
		t.Fatal(err)
	}
	links := map[string]string{
		"another name":     linkTo(t, target, "latest.snap"),
		"same file system": linkTo(t, local, "backup.snap"),
		"link to a link":   linkTo(t, indirect, "backup.snap"),
	}
	if link := linkTo(t, target, "backup.snap"); os.Lchown(link, os.Geteuid()+1, -1) == nil { // needs root
		links["another owner"] = link
	}
	for name, link := range links {
		if path, kept, err := destination(link, false); path != link || kept == "" {
			t.Errorf("%s: saves to %q and keeps %q: %v", name, path, kept, err)
		}
	}
}

//go:build unix

package snapshot

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"lictor/internal/snapshot"
)

func TestSaveToSymlink(t *testing.T) {
	var archive bytes.Buffer
	if err := snapshot.Write(&archive, snapshot.Meta{Version: 1, Index: 7, Size: 5}, 5, strings.NewReader("state")); err != nil {
		t.Fatal(err)
	}
	saved := archive.String()
	for _, c := range []struct {
		before, after string // the target's content
		follow        bool
	}{{"", saved, false}, {"older", "older", false}, {"older", saved, true}} {
		link, target := filepath.Join(t.TempDir(), "link"), filepath.Join(t.TempDir(), "target")
		err := os.Symlink(target, link)
		if c.before != "" {
			err = errors.Join(err, os.WriteFile(target, []byte(c.before), 0o600))
		}
		if err != nil {
			t.Fatal(err)
		}
		path, kept, err := destination(link, c.follow)
		if err != nil || (kept != "") != (c.before == c.after) {
			t.Fatalf("kept %q: %v", kept, err)
		}
		if _, err := saveVerified(path, "", strings.NewReader(saved)); err != nil {
			t.Fatal(err)
		}
		if _, err := saveVerified(path, "", strings.NewReader("truncated")); err == nil {
			t.Error("a damaged snapshot was saved")
		}
		for name, want := range map[string]string{link: saved, target: c.after} {
			if got, err := os.ReadFile(name); string(got) != want {
				t.Errorf("target %q, follow %t: %s holds %d bytes: %v", c.before, c.follow, name, len(got), err)
			}
			if files, err := os.ReadDir(filepath.Dir(name)); len(files) != 1 {
				t.Errorf("files beside %s: %v, %v", name, files, err)
			}
		}
	}
}

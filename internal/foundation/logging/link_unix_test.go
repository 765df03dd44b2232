//go:build unix

package logging

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
)

func TestRotationKeepsLink(t *testing.T) {
	link, target := filepath.Join(t.TempDir(), "link.log"), filepath.Join(t.TempDir(), "target.log")
	if err := os.Symlink(target, link); err != nil {
		t.Fatal(err)
	}
	r, err := openRotatingFile(Config{File: link, RotateBytes: 8})
	if err != nil {
		t.Fatal(err)
	}
	if err := errors.Join(r.write([]byte("first\n")), r.write([]byte("second\n")), r.close()); err != nil {
		t.Fatal(err)
	}
	if to, err := os.Readlink(link); to != target {
		t.Errorf("the link points to %q: %v", to, err)
	}
	if got, err := os.ReadFile(target); string(got) != "second\n" {
		t.Errorf("the target holds %q: %v", got, err)
	}
}

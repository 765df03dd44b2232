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

func TestSaveWritesThroughLink(t *testing.T) {
	link, target := filepath.Join(t.TempDir(), "link"), filepath.Join(t.TempDir(), "target")
	var archive bytes.Buffer
	err := snapshot.Write(&archive, snapshot.Meta{Version: 1, Index: 7, Size: 5}, 5, strings.NewReader("state"))
	if err := errors.Join(err, os.Symlink(target, link)); err != nil {
		t.Fatal(err)
	}
	if _, err := saveVerified(link, "", bytes.NewReader(archive.Bytes())); err != nil {
		t.Fatal(err)
	}
	if _, err := saveVerified(link, "", strings.NewReader("truncated")); err == nil {
		t.Error("a damaged snapshot was saved")
	}
	if got, err := os.ReadFile(target); !bytes.Equal(got, archive.Bytes()) {
		t.Errorf("the target holds %d bytes: %v", len(got), err)
	}
	if files, err := os.ReadDir(filepath.Dir(target)); len(files) != 1 {
		t.Errorf("files beside the target: %v, %v", files, err)
	}
}

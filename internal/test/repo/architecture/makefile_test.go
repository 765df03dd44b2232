//go:build unix

package architecture

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

// Every target depends on the programs that make runs while it reads the Makefile, and a minimal build image has few.
func TestMakefileIsReadWithOnlyShellAndSed(t *testing.T) {
	programs := t.TempDir()
	for _, name := range []string{"sh", "sed"} {
		path, err := exec.LookPath(name)
		if err != nil {
			t.Fatal(err)
		}
		if err := os.Symlink(path, filepath.Join(programs, name)); err != nil {
			t.Fatal(err)
		}
	}
	var stderr strings.Builder
	dryRun := exec.Command("make", "-n", "build", "build-k8s", "build-discover", "install", "GO=:")
	dryRun.Dir = "../../../.."
	dryRun.Env = []string{"PATH=" + programs}
	dryRun.Stderr = &stderr
	if err := dryRun.Run(); err != nil || stderr.Len() > 0 {
		t.Errorf("%s: %v\n%s", dryRun, err, &stderr)
	}
}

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

// A Go that cannot download the toolchain in go.mod fails every command inside the module, unless GOTOOLCHAIN is local.
func TestOfflineBuildUsesTheInstalledGo(t *testing.T) {
	const offlineGo = `case "$GOTOOLCHAIN $*" in
"auto -C / env GOTOOLCHAIN") echo auto ;;
"local build "*) echo built ;;
local*) ;;
*) exit 1 ;;
esac`
	script := filepath.Join(t.TempDir(), "go")
	if err := os.WriteFile(script, []byte(offlineGo), 0o600); err != nil {
		t.Fatal(err)
	}
	for toolchain, want := range map[string]bool{"auto": true, "go1.27.3": false} {
		build := exec.Command("make", "-s", "build-k8s", "GO=sh "+script)
		build.Dir, build.Env = "../../../..", []string{"PATH=" + os.Getenv("PATH"), "GOTOOLCHAIN=" + toolchain}
		out, err := build.CombinedOutput()
		if (err == nil) != want || strings.Contains(string(out), "built") != want || strings.Contains(string(out), "cannot download") != want {
			t.Errorf("GOTOOLCHAIN=%s: %v\n%s", toolchain, err, out)
		}
	}
}

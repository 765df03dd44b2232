//go:build e2e && linux

package outside

import (
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"lictor/internal/test/kit/proccluster"
)

// isolatedVariable is set in the process that runs a single row inside its namespaces.
const isolatedVariable = "OUTSIDE_ISOLATED"

func TestSlow(t *testing.T)  { runRows(t, false) }
func TestQuick(t *testing.T) { runRows(t, true) }

func runRows(t *testing.T, quick bool) {
	t.Parallel()
	for _, r := range parties {
		switch {
		case r.quick != quick:
		case r.together:
			t.Run(r.party, func(t *testing.T) { runRow(t, r) })
		default:
			for _, f := range r.faults {
				single := r
				single.faults = faults{f}
				t.Run(r.party+" "+string(f), func(t *testing.T) { runRow(t, single) })
			}
		}
	}
}

func runRow(t *testing.T, r row) {
	if os.Getenv(isolatedVariable) != "" {
		newScenario(t, r).run()
		return
	}
	if slices.Contains(r.faults, unkillable) && os.Geteuid() != 0 {
		t.Skip("running a program as another user needs root")
	}
	if slices.Contains(r.faults, hungMount) || slices.Contains(r.faults, hungOpenFile) {
		device, err := os.OpenFile("/dev/fuse", os.O_RDWR, 0)
		if err != nil {
			t.Skipf("a hung mount needs /dev/fuse: %v", err)
		}
		device.Close()
	}
	t.Parallel()
	isolate(t)
}

// isolate runs the current test in a new process with its own namespaces. A shell is their first process, because it reaps
// orphans. When it exits, Linux kills the other processes and removes the mounts.
func isolate(t *testing.T) {
	unshare := []string{"unshare", "--net", "--mount", "--pid", "--fork", "--kill-child", "--mount-proc"}
	if os.Geteuid() != 0 {
		unshare = append(unshare, "--map-root-user")
		if _, err := (proccluster.Command{Wrapper: unshare, Path: "true"}).Run(); err != nil {
			t.Skipf("creating namespaces needs root or user namespaces: %v", err)
		}
	}
	self, err := os.Executable()
	proccluster.Must(t, err)
	pattern := "^" + strings.ReplaceAll(regexp.QuoteMeta(t.Name()), "/", "$/^") + "$"
	command := proccluster.Command{
		Wrapper: append(unshare, "sh", "-c", `"$@"; exit $?`, "sh"),
		Path:    self, Args: []string{"-test.v", "-test.timeout=12m", "-test.run=" + pattern},
		// No other variable is passed on, so that the agent finds no credentials or services of the host.
		Env: []string{isolatedVariable + "=1", "PATH=" + os.Getenv("PATH"), "LICTOR=" + proccluster.Binary(), "TMPDIR=" + t.TempDir()},
	}
	out, err := command.Cmd(t.Context()).CombinedOutput()
	if err != nil || !strings.Contains(string(out), "--- PASS: "+t.Name()+" ") {
		t.Errorf("%v\n%s", err, strings.ReplaceAll(string(out), "--- FAIL", "failed"))
	}
}

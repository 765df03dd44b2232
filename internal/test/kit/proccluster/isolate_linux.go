package proccluster

import (
	"context"
	"os"
	"regexp"
	"strings"
)

// isolatedVariable is set in the process that runs a single test inside its namespaces.
const isolatedVariable = "PROCCLUSTER_ISOLATED"

// A Test is the part of testing.T that Isolate uses.
type Test interface {
	TB
	Name() string
	Context() context.Context
	Parallel()
	Skipf(format string, args ...any)
}

// Isolate marks the test as parallel, and runs it again in a new process with its own network, mount and PID namespaces. In that
// process it returns true. In the caller's process it reports the result and returns false, and the test must then return.
//
// No interface is up in the new process: see EnableLoopback. Its environment has only PATH, LICTOR, TMPDIR and env, so that no
// program finds credentials or services of the host. When the test ends, Linux kills its processes and removes its mounts.
func Isolate(t Test, env ...string) bool {
	t.Helper()
	if os.Getenv(isolatedVariable) != "" {
		return true
	}
	t.Parallel()
	unshare := []string{"unshare", "--net", "--mount", "--pid", "--fork", "--kill-child", "--mount-proc"}
	if os.Geteuid() != 0 {
		unshare = append(unshare, "--map-root-user")
		if _, err := (Command{Wrapper: unshare, Path: "true"}).Run(); err != nil {
			t.Skipf("creating namespaces needs root or user namespaces: %v", err)
		}
	}
	self, err := os.Executable()
	Must(t, err)
	pattern := "^" + strings.ReplaceAll(regexp.QuoteMeta(t.Name()), "/", "$/^") + "$"
	command := Command{
		Wrapper: append(unshare, "sh", "-c", `"$@"; exit $?`, "sh"), // the first process must reap orphans
		Path:    self, Args: []string{"-test.v", "-test.timeout=12m", "-test.run=" + pattern},
		Env: append([]string{isolatedVariable + "=1", "PATH=" + os.Getenv("PATH"), "LICTOR=" + Binary(), "TMPDIR=" + t.TempDir()}, env...),
	}
	out, err := command.Cmd(t.Context()).CombinedOutput()
	if err != nil || !strings.Contains(string(out), "--- PASS: "+t.Name()+" ") {
		t.Errorf("%v\n%s", err, strings.ReplaceAll(string(out), "--- FAIL", "failed"))
	}
	return false
}

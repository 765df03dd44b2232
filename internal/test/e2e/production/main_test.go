//go:build e2e && linux

package production

import (
	"context"
	"fmt"
	"io"
	"os"
	"os/exec"
	"runtime"
	"testing"

	"lictor/internal/test/kit/proccluster"
)

// TestMain runs the tests in new namespaces, so that they cannot reach the machine's network and leave no process or mount behind.
func TestMain(m *testing.M) {
	const marker = "LICTOR_PRODUCTION_TEST_ISOLATED"
	if os.Getenv(marker) != "" {
		os.Exit(m.Run())
	}
	for _, program := range []string{"curl", "dig", "dpkg", "jq", "nsenter", "prometheus", "setpriv"} {
		if _, err := exec.LookPath(program); err != nil {
			fmt.Fprintln(os.Stderr, "the production suite needs a program:", err)
			os.Exit(1)
		}
	}
	if err := runIsolated(os.Stdout, marker+"=1", os.Args[1:]...); err != nil {
		fmt.Fprintln(os.Stderr, "the tests failed in their namespaces, which need root:", err)
		os.Exit(1)
	}
}

// runIsolated runs the test binary in new namespaces, with one more environment variable.
func runIsolated(output io.Writer, variable string, args ...string) error {
	runtime.LockOSThread() // the child dies with this thread
	defer runtime.UnlockOSThread()
	cmd := proccluster.Command{
		Wrapper: []string{"unshare", "--net", "--mount", "--pid", "--fork", "--kill-child", "--mount-proc"},
		Path:    os.Args[0],
		Args:    args,
		Env:     append(os.Environ(), variable, "PATH="+os.Getenv("PATH")+":/usr/sbin:/sbin"),
	}.Cmd(context.Background())
	cmd.Stdout, cmd.Stderr = output, output
	return cmd.Run()
}

// inParallel runs the body of a top-level test beside others. A network namespace holds one site, so the test gets its own process.
func inParallel(t *testing.T, body func(*testing.T)) {
	const variable = "LICTOR_PRODUCTION_TEST_NAME"
	if os.Getenv(variable) == t.Name() {
		body(t)
		return
	}
	t.Parallel()
	proccluster.Must(t, runIsolated(t.Output(), variable+"="+t.Name(), "-test.v", "-test.run=^"+t.Name()+"$"))
}

//go:build e2e && linux

package production

import (
	"context"
	"fmt"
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
	runtime.LockOSThread() // the child dies with this thread
	cmd := proccluster.Command{
		Wrapper: []string{"unshare", "--net", "--mount", "--pid", "--fork", "--kill-child", "--mount-proc"},
		Path:    os.Args[0],
		Args:    os.Args[1:],
		Env:     append(os.Environ(), marker+"=1", "PATH="+os.Getenv("PATH")+":/usr/sbin:/sbin"),
	}.Cmd(context.Background())
	cmd.Stdout, cmd.Stderr = os.Stdout, os.Stderr
	if err := cmd.Run(); err != nil {
		fmt.Fprintln(os.Stderr, "the tests failed in their namespaces, which need root:", err)
		os.Exit(1)
	}
}

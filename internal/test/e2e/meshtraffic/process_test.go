//go:build e2e && linux

package meshtraffic

import (
	"fmt"
	"log"
	"os"
	"path/filepath"
	"testing"
	"time"

	"lictor/internal/test/kit/proccluster"
)

const (
	root     = "../../../.."
	patience = proccluster.Timeout
)

func TestMain(m *testing.M) {
	if len(os.Args) == 4 && os.Args[1] == applicationCommand {
		log.Fatal(runApplication(os.Args[2], os.Args[3]))
	}
	if err := proccluster.EnableLoopback(); err != nil {
		log.Fatalf("%v: run make e2e SUITE=mesh", err)
	}
	os.Exit(m.Run())
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// eventually is proccluster.Eventually, but gives up early if the test has failed in the background.
func eventually(t *testing.T, what string, try func() error) {
	t.Helper()
	proccluster.Eventually(t, what, proccluster.Every(50*time.Millisecond, func() error {
		err := try()
		if t.Failed() {
			return proccluster.Permanent(err)
		}
		return err
	}))
}

func loopback(port int) string { return fmt.Sprint("127.0.0.1:", port) }

func writeFile(t *testing.T, name, text string) string {
	path := filepath.Join(t.TempDir(), name)
	must(t, os.WriteFile(path, []byte(text), 0o600))
	return path
}

// command returns a command that inherits no environment variable except PATH.
func command(program string, args ...string) proccluster.Command {
	return proccluster.Command{Path: program, Args: args, Env: []string{"PATH=" + os.Getenv("PATH")}}
}

func start(t *testing.T, program string, args ...string) *proccluster.Process {
	t.Helper()
	return proccluster.StartProcess(t, filepath.Base(program), command(program, args...))
}

// exitCode waits for a process to exit.
func exitCode(t *testing.T, p *proccluster.Process) int {
	t.Helper()
	code, err := p.Wait(patience)
	must(t, err)
	return code
}

func expectCleanExit(t *testing.T, p *proccluster.Process) {
	t.Helper()
	if code := exitCode(t, p); code != 0 {
		t.Fatalf("%s exited with code %d", p.Name, code)
	}
}

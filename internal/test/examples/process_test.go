//go:build examples

package examples

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"lictor/internal/test/testport"
)

const root = "../../.."

// The examples get only this policy, which docs/guides/applications.md shows.
const policy = `
service_prefix "hello-" { policy = "write" }
node_prefix "" { policy = "read" }
key "hello/greeting" { policy = "read" }
key "hello/leader" { policy = "write" }
session_prefix "" { policy = "write" }
`

const (
	managementToken = "0c6f3a52-7d1e-4b8a-9f20-5e4d3c2b1a01"
	exampleToken    = "0c6f3a52-7d1e-4b8a-9f20-5e4d3c2b1a02"
)

// agentCommand returns the command line and HTTP address of an in-memory agent with default-deny ACLs.
func agentCommand(t *testing.T) (command []string, addr string) {
	ports := testport.ReserveN(t, 3)
	config := fmt.Sprintf(`
ports { http = %d, server = %d, serf_lan = %d, serf_wan = -1, dns = -1, grpc = -1, grpc_tls = -1 }
acl { enabled = true, default_policy = "deny", tokens { initial_management = %q, agent = %[4]q } }
`, ports[0], ports[1], ports[2], managementToken)
	return []string{root + "/bin/lictor", "agent", "-dev", "-log-level=warn", "-hcl", config}, fmt.Sprintf("127.0.0.1:%d", ports[0])
}

type process struct {
	cmd     *exec.Cmd
	logPath string
	read    int // lines consumed by skipOutput
}

// start runs a command until the test ends, and prints its output if the test fails.
func start(t *testing.T, command []string, env ...string) *process {
	t.Helper()
	p := &process{cmd: exec.Command(command[0], command[1:]...), logPath: filepath.Join(t.TempDir(), "log")}
	output, err := os.Create(p.logPath)
	must(t, err)
	defer output.Close()
	p.cmd.Stdout, p.cmd.Stderr = output, output
	p.cmd.Env = append([]string{"PATH=" + os.Getenv("PATH")}, env...)
	must(t, p.cmd.Start())
	t.Cleanup(func() {
		p.kill()
		if t.Failed() {
			t.Logf("output of %s:\n%s", command[0], strings.Join(p.lines(t), "\n"))
		}
	})
	return p
}

func (p *process) kill() {
	_ = p.cmd.Process.Kill()
	_ = p.cmd.Wait()
}

// terminate sends SIGTERM and requires a clean exit.
func (p *process) terminate(t *testing.T) {
	t.Helper()
	must(t, p.cmd.Process.Signal(syscall.SIGTERM))
	defer time.AfterFunc(time.Minute, func() { _ = p.cmd.Process.Kill() }).Stop()
	must(t, p.cmd.Wait())
}

// lines returns the complete lines of output.
func (p *process) lines(t *testing.T) []string {
	t.Helper()
	text, err := os.ReadFile(p.logPath)
	must(t, err)
	lines := strings.Split(string(text), "\n")
	return lines[:len(lines)-1]
}

// skipOutput makes expect ignore the output so far.
func (p *process) skipOutput(t *testing.T) { p.read = len(p.lines(t)) }

// expect waits until the output has these lines in this order, with any others in between.
func (p *process) expect(t *testing.T, want ...string) {
	t.Helper()
	eventually(t, fmt.Sprintf("%s to print %q", p.cmd.Path, want), func() bool {
		lines := p.lines(t)[p.read:]
		for _, line := range want {
			i := slices.Index(lines, line)
			if i < 0 {
				return false
			}
			lines = lines[i+1:]
		}
		return true
	})
}

func eventually(t *testing.T, what string, condition func() bool) {
	t.Helper()
	for deadline := time.Now().Add(time.Minute); !condition(); time.Sleep(50 * time.Millisecond) {
		if time.Now().After(deadline) {
			t.Fatalf("timed out waiting for %s", what)
		}
	}
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

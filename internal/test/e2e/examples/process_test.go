//go:build e2e

package examples

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"lictor/internal/test/kit/proccluster"
)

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

// newAgent configures an in-memory agent with default-deny ACLs.
func newAgent(t *testing.T) *proccluster.Agent {
	agent := proccluster.NewDevAgent(t, fmt.Sprintf(
		`acl { enabled = true, default_policy = "deny", tokens { initial_management = %q, agent = %[1]q } }`, managementToken))
	agent.Token = managementToken
	return agent
}

// A process is a running example.
type process struct {
	*proccluster.Process
	read int // lines consumed by skipOutput
}

func (e example) start(t *testing.T, agent *proccluster.Agent) *process {
	t.Helper()
	env := []string{"PATH=" + os.Getenv("PATH"), "CONSUL_HTTP_ADDR=" + agent.Addr("http"), "CONSUL_HTTP_TOKEN=" + exampleToken, "HELLO_ADDRESS=" + e.address}
	return &process{Process: proccluster.StartProcess(t, e.service, proccluster.Command{Path: e.path, Env: env})}
}

// terminate sends SIGTERM and requires a clean exit.
func (p *process) terminate(t *testing.T) {
	t.Helper()
	if code, err := p.StopWith(syscall.SIGTERM, time.Minute); code != 0 || err != nil {
		t.Fatalf("stop %s: exit code %d, error %v", p.Name, code, err)
	}
}

// lines returns the complete lines of output.
func (p *process) lines() []string {
	lines := strings.Split(p.Log(), "\n")
	return lines[:len(lines)-1]
}

// skipOutput makes expect ignore the output so far.
func (p *process) skipOutput() { p.read = len(p.lines()) }

// expect waits until the output has these lines in this order, with any others in between.
func (p *process) expect(t *testing.T, want ...string) {
	t.Helper()
	proccluster.Must(t, p.Await(proccluster.Timeout, func() error {
		lines := p.lines()[p.read:]
		for _, line := range want {
			i := slices.Index(lines, line)
			if i < 0 {
				return fmt.Errorf("the output lacks %q of %q", line, want)
			}
			lines = lines[i+1:]
		}
		return nil
	}))
}

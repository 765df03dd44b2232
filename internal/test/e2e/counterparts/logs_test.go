//go:build e2e && linux

package counterparts

import (
	"crypto/rand"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"lictor/internal/test/kit/proccluster"
)

// The manual's files, and those to which rsyslog writes the same lines.
const (
	agentLogPath    = "/var/log/lictor/lictor.log"
	auditLogPath    = "/var/log/lictor/audit.json"
	agentSyslogPath = "/var/log/local0.log"
	auditSyslogPath = "/var/log/local1.log"
)

func TestLogrotate(t *testing.T) {
	if !isolated(t) {
		return
	}
	mountEmpty(t, "/var/log")
	a := startLoggingAgent(t, map[string]any{"log_file": agentLogPath}, blockUnder(t, "docs/operations/security.md", "## Audit log"))
	example := blockUnder(t, "docs/operations/monitoring.md", "## Logs")
	expectNewLines(t, a, agentLogPath, auditLogPath)

	t.Log("the manual's copytruncate")
	runLogrotate(t, a, example)
	expectNewLines(t, a, agentLogPath, auditLogPath)

	t.Log("create and compress, which deletes the old files")
	runLogrotate(t, a, strings.Replace(example, "copytruncate", "create", 1))
	expectNewLines(t, a, agentLogPath, auditLogPath)

	t.Log("create without compress, and a reload, which reopens only the audit log")
	runLogrotate(t, a, strings.NewReplacer("copytruncate", "create", "compress", "nocompress").Replace(example))
	proccluster.Must(t, a.Call("PUT", "/v1/agent/reload", nil, nil))
	expectNewLines(t, a, agentLogPath+".1", auditLogPath)
}

func TestRsyslog(t *testing.T) {
	if !isolated(t) {
		return
	}
	mountEmpty(t, "/var/log")
	mountEmpty(t, "/run")
	if exists("/dev/log") == nil { // the agent would prefer the host's socket
		proccluster.Must(t, syscall.Mount("/dev/null", "/dev/log", "", syscall.MS_BIND, ""))
	}
	config := fmt.Sprintf("module(load=\"imuxsock\" SysSock.Name=\"/run/syslog\")\nlocal0.* %s\nlocal1.* %s\n", agentSyslogPath, auditSyslogPath)
	proccluster.Must(t, os.WriteFile("/run/rsyslog.conf", []byte(config), 0o600))
	hasSocket := func() error { return exists("/run/syslog") }
	rsyslog := startProgram(t, proccluster.Command{Path: "rsyslogd", Args: []string{"-n", "-f", "/run/rsyslog.conf", "-i", "/run/rsyslogd.pid"}}, hasSocket)
	a := startLoggingAgent(t, map[string]any{"enable_syslog": true}, `audit {
		enabled = true
		sink "all" { type = "syslog" format = "json" facility = "LOCAL1" }
	}`)
	expectNewLines(t, a, agentSyslogPath, auditSyslogPath)

	t.Log("a rotation like that of Debian's package")
	runLogrotate(t, a, fmt.Sprintf("%s %s {\nrotate 4\ncompress\ndelaycompress\nsharedscripts\npostrotate\nkill -HUP %d\nendscript\n}\n",
		agentSyslogPath, auditSyslogPath, rsyslog.PID()))
	proccluster.Eventually(t, "rsyslog has reopened its files", func() error {
		return errors.Join(a.Put("noise", ""), exists(agentSyslogPath), exists(auditSyslogPath))
	})
	expectNewLines(t, a, agentSyslogPath, auditSyslogPath)

	t.Log("a restart of rsyslog")
	proccluster.Must(t, rsyslog.Stop())
	proccluster.Must(t, rsyslog.Start())
	proccluster.Must(t, rsyslog.Await(proccluster.Timeout, hasSocket))
	expectNewLines(t, a, agentSyslogPath, auditSyslogPath)
}

func exists(path string) error {
	_, err := os.Stat(path)
	return err
}

// mountEmpty hides a directory of the host.
func mountEmpty(t *testing.T, dir string) {
	proccluster.Must(t, syscall.Mount("none", dir, "tmpfs", 0, "mode=755"))
}

// startLoggingAgent starts a server that logs each HTTP request.
func startLoggingAgent(t *testing.T, settings map[string]any, hcl string) *proccluster.Agent {
	a := proccluster.NewAgent(t, "server", map[string]any{"server": true, "bootstrap_expect": 1, "disable_update_check": true, "log_level": "debug"}, settings)
	a.HCL = hcl
	proccluster.Must(t, a.Start())
	proccluster.Must(t, a.WaitReady())
	return a
}

// runLogrotate rotates the files on the first line of config, and requires that each was replaced or emptied.
func runLogrotate(t *testing.T, a *proccluster.Agent, config string) {
	t.Helper()
	header, _, _ := strings.Cut(config, "{")
	files, old := strings.Fields(header), rand.Text()
	proccluster.Must(t, a.Put(old, ""))
	later := rand.Text() // once this has arrived, so have all lines about old
	proccluster.Must(t, a.Put(later, ""))
	for _, file := range files {
		proccluster.Eventually(t, "a line arrives before the rotation", func() error {
			if countLines(file, later) == 0 {
				return fmt.Errorf("%s has none", file)
			}
			return nil
		})
	}
	path := filepath.Join(t.TempDir(), "logrotate.conf")
	proccluster.Must(t, os.WriteFile(path, []byte(config), 0o600))
	proccluster.Run(t, "logrotate", "--force", "--state", path+".state", path)
	for _, file := range files {
		if countLines(file, old) != 0 {
			t.Fatalf("logrotate did not rotate %s", file)
		}
	}
}

// expectNewLines requires that both audit records of each further request reach auditPath, and that the agent's log reaches logPath.
func expectNewLines(t *testing.T, a *proccluster.Agent, logPath, auditPath string) {
	t.Helper()
	const requests = 20
	audited, logged := rand.Text(), rand.Text()
	for range requests {
		proccluster.Must(t, a.Put(audited, ""))
	}
	proccluster.Eventually(t, "the audit records arrive", func() error {
		if n := countLines(auditPath, audited); n != 2*requests {
			return fmt.Errorf("%s has %d of %d", auditPath, n, 2*requests)
		}
		return nil
	})
	proccluster.Eventually(t, "a log line arrives", func() error { // the agent checks log_file for deletion once a second
		if err := a.Put(logged, ""); err != nil || countLines(logPath, logged) > 0 {
			return err
		}
		return fmt.Errorf("%s has none", logPath)
	})
}

// countLines returns the number of lines of a file that contain text, or 0 if it cannot be read.
func countLines(path, text string) (n int) {
	content, _ := os.ReadFile(path)
	for line := range strings.Lines(string(content)) {
		if strings.Contains(line, text) {
			n++
		}
	}
	return n
}

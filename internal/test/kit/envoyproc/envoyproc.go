// Package envoyproc runs a real Envoy for end-to-end tests, and fails a test in which Envoy rejects an update.
//
// The environment variable ENVOY names the binary, as a path or as a name in PATH. The default is envoy.
package envoyproc

import (
	"cmp"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"

	"lictor/internal/test/kit/proccluster"
	"lictor/internal/test/kit/testport"
)

// NoMetricTags is a value for envoy_stats_config_json. The default tags cost each Envoy seconds of CPU time.
const NoMetricTags = `{"use_all_default_tags": true}`

// Binary returns the absolute path of Envoy, and fails the test if there is none.
func Binary(t proccluster.TB) string {
	t.Helper()
	path, err := exec.LookPath(cmp.Or(os.Getenv("ENVOY"), "envoy"))
	if err != nil {
		t.Fatalf("%v: put envoy in PATH or set ENVOY; .ci/install installs it", err)
	}
	path, err = filepath.Abs(path)
	proccluster.Must(t, err)
	return path
}

// An Envoy is a process that runs Envoy. It keeps its admin port across restarts.
type Envoy struct {
	*proccluster.Process
	Admin

	rejectionExpected atomic.Bool
}

// New prepares an Envoy with one worker thread and without hot restart, and supervises it until the test ends. It uses the
// agent's binary, address and token. The flags are those of "lictor connect envoy", and may continue with "--" and Envoy's own.
//
// Unless the test calls ExpectRejection, it fails at its end if any run of this Envoy rejected an update.
func New(t proccluster.TB, agent *proccluster.Agent, proxyID string, flags ...string) *Envoy {
	t.Helper()
	admin := testport.Addr(t)
	args := slices.Concat([]string{"connect", "envoy", "-proxy-id=" + proxyID, "-envoy-binary=" + Binary(t), "-admin-bind=" + admin}, flags)
	if !slices.Contains(flags, "--") {
		args = append(args, "--")
	}
	return supervise(t, proxyID, agent.CLI(args...), admin, agent.Log)
}

// NewWithBootstrap is New for an Envoy that runs without "lictor connect envoy". bootstrap returns its file for an admin address.
func NewWithBootstrap(t proccluster.TB, proxyID string, bootstrap func(admin string) ([]byte, error)) *Envoy {
	t.Helper()
	admin, path := testport.Addr(t), filepath.Join(t.TempDir(), "bootstrap.json")
	text, err := bootstrap(admin)
	proccluster.Must(t, err)
	proccluster.Must(t, os.WriteFile(path, text, 0o600))
	return supervise(t, proxyID, proccluster.Command{Path: Binary(t), Args: []string{"--config-path", path}}, admin, func() string { return "" })
}

func supervise(t proccluster.TB, proxyID string, command proccluster.Command, admin string, agentLog func() string) *Envoy {
	t.Helper()
	command.Args = append(command.Args, "--concurrency", "1", "--disable-hot-restart", "--log-level", "warn")
	e := &Envoy{Process: proccluster.NewProcess(t, "Envoy "+proxyID, command), Admin: Admin{proccluster.NewAPI("http://"+admin, nil)}}
	t.Cleanup(func() { // before the cleanup that kills Envoy
		if e.rejectionExpected.Load() {
			return
		}
		if e.Running() {
			if err := e.CheckAccepted(); err != nil {
				t.Errorf("%s: %v", e.Name, err)
			}
		}
		// The logs also cover earlier runs.
		for _, line := range slices.Concat(linesWith(e.Log(), " config for ", " rejected: "), NACKs(agentLog(), proxyID)) {
			t.Errorf("%s rejected an update: %s", e.Name, line)
		}
	})
	return e
}

// Start is New, followed by starting Envoy and waiting until it is ready.
func Start(t proccluster.TB, agent *proccluster.Agent, proxyID string, flags ...string) *Envoy {
	t.Helper()
	e := New(t, agent, proxyID, flags...)
	proccluster.Must(t, e.Start())
	proccluster.Must(t, e.WaitReady())
	return e
}

// WaitReady waits until Envoy has its first configuration.
func (e *Envoy) WaitReady() error { return e.Await(proccluster.Timeout, e.Ready) }

// ExpectRejection declares that the test makes this Envoy reject an update.
func (e *Envoy) ExpectRejection() { e.rejectionExpected.Store(true) }

// NACKs returns the lines of an agent's log that report an update which the proxy rejected. An empty ID selects every proxy.
func NACKs(agentLog, proxyID string) []string {
	if proxyID == "" {
		return linesWith(agentLog, "(NACK)")
	}
	return linesWith(agentLog, "(NACK)", "subject="+proxyID+" ")
}

func linesWith(log string, texts ...string) (lines []string) {
	for line := range strings.Lines(log) {
		if !slices.ContainsFunc(texts, func(text string) bool { return !strings.Contains(line, text) }) {
			lines = append(lines, strings.TrimSpace(line))
		}
	}
	return lines
}

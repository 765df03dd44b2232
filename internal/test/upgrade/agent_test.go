//go:build upgrade

package upgrade

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	versions "lictor/internal/release"
	"lictor/internal/test/testport"
)

const (
	rootToken = "00000000-0000-4000-8000-000000000001"
	gossipKey = "dXBncmFkZS10ZXN0LWdvc3NpcC1rZXktMDAwMDAwMDE="

	// timeout limits every wait. It is long so that only a hang fails a test, not a loaded machine.
	timeout = 90 * time.Second
)

type object = map[string]any

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// eventually polls condition until it returns nil.
func eventually(t *testing.T, condition func() error) {
	t.Helper()
	deadline := time.Now().Add(timeout)
	for err := condition(); err != nil; err = condition() {
		if time.Now().After(deadline) {
			t.Fatalf("after %s: %v", timeout, err)
		}
		time.Sleep(100 * time.Millisecond)
	}
}

func headBinary() string { return cmp.Or(os.Getenv("LICTOR"), "../../../bin/lictor") }

// A release is a version that the tests upgrade from.
type release struct{ version, commit string }

var (
	first  = release{"0.1.0", "ef655cd"}
	second = release{"0.2.0", "8fc11c4e"}
	third  = release{"0.3.0", "835bec73"}
	fourth = release{"0.4.0", "86ab8eb5"}
)

func (r release) binary() string { return "../../../bin/lictor-" + r.commit }

func (r release) atLeast(other release) bool { return versions.AtLeast(r.version, other.version) }

// An agent is a server or client with ACLs and gossip encryption. It keeps its ports and data directory across restarts.
type agent struct {
	t                  *testing.T
	name               string
	workDir            string // holds the configuration file and the log
	config             object // read by start
	httpPort, serfPort int
	wanPort            int
	process            *os.Process
	exited             chan error
}

// newAgent configures an agent whose data directory is dir/name.
func newAgent(t *testing.T, dir, name string, overrides ...object) *agent {
	p := testport.ReserveN(t, 4)
	a := &agent{t: t, name: name, workDir: t.TempDir(), httpPort: p[0], serfPort: p[1], wanPort: p[2], config: object{
		"node_name": name, "data_dir": filepath.Join(dir, name), "bind_addr": "127.0.0.1", "encrypt": gossipKey,
		"retry_interval": "300ms", "leave_on_terminate": false,
		"ports": object{"http": p[0], "serf_lan": p[1], "serf_wan": p[2], "server": p[3], "dns": -1, "grpc": -1, "grpc_tls": -1},
		"acl":   object{"enabled": true, "default_policy": "deny", "tokens": object{"initial_management": rootToken, "agent": rootToken}},
	}}
	for _, o := range overrides {
		maps.Copy(a.config, o)
	}
	t.Cleanup(func() {
		a.kill()
		if t.Failed() {
			log, _ := os.ReadFile(filepath.Join(a.workDir, "log"))
			t.Logf("end of the log of %s:\n%s", name, log[max(0, len(log)-8<<10):])
		}
	})
	return a
}

func (a *agent) serfAddr() string { return fmt.Sprintf("%s:%d", a.config["bind_addr"], a.serfPort) }

func (a *agent) start(binary string) {
	a.t.Helper()
	binary, err := filepath.Abs(binary)
	check(a.t, err)
	config, err := json.Marshal(a.config)
	check(a.t, err)
	check(a.t, os.WriteFile(filepath.Join(a.workDir, "agent.json"), config, 0o600))
	log, err := os.OpenFile(filepath.Join(a.workDir, "log"), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	check(a.t, err)
	defer log.Close()
	cmd := exec.Command(binary, "agent", "-config-file=agent.json")
	cmd.Dir, cmd.Stdout, cmd.Stderr = a.workDir, log, log
	check(a.t, cmd.Start())
	exited := make(chan error, 1)
	a.process, a.exited = cmd.Process, exited
	go func() { exited <- cmd.Wait(); close(exited) }()
}

// restart stops the agent, starts another binary on its data and waits until it is ready.
func (a *agent) restart(binary string) {
	a.t.Helper()
	a.stop()
	a.start(binary)
	a.waitReady()
}

// startUpgraded starts a single server whose upgrade from the first release is not finalized, so it admits older servers.
func (a *agent) startUpgraded() {
	a.t.Helper()
	a.start(first.binary())
	a.waitReady()
	a.restart(headBinary())
}

// waitReady waits until the agent reaches a leader and is alive in the catalog.
func (a *agent) waitReady() {
	a.t.Helper()
	a.waitFor("/v1/health/node/"+a.name+"?consistent", "Agent alive and reachable")
}

// stop sends SIGTERM and waits. Like Consul, an agent that stops without leaving exits with status 1.
func (a *agent) stop() {
	a.t.Helper()
	check(a.t, a.process.Signal(syscall.SIGTERM))
	select {
	case err := <-a.exited:
		if exit, ok := errors.AsType[*exec.ExitError](err); !ok || exit.ExitCode() != 1 {
			check(a.t, err)
		}
	case <-time.After(timeout):
		a.t.Fatalf("%s did not exit on SIGTERM", a.name)
	}
}

func (a *agent) kill() {
	if a.process != nil {
		_ = a.process.Kill() // fails if the process has exited
		<-a.exited
	}
}

type response struct {
	status      int
	index, body string
}

// send makes a request such as "GET /v1/kv/a". A status other than 200 is an error, returned with the response.
func (a *agent) send(ctx context.Context, token, request, body string) (response, error) {
	method, path, _ := strings.Cut(request, " ")
	req, err := http.NewRequestWithContext(ctx, method, fmt.Sprintf("http://127.0.0.1:%d%s", a.httpPort, path), strings.NewReader(body))
	if err != nil {
		return response{}, err
	}
	req.Close = true // an idle connection would not survive a restart
	req.Header.Set("X-Consul-Token", token)
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		return response{}, fmt.Errorf("%s: %w", a.name, err)
	}
	defer resp.Body.Close()
	data, err := io.ReadAll(resp.Body)
	if err == nil && resp.StatusCode != http.StatusOK {
		err = fmt.Errorf("%s: %s: %s: %s", a.name, request, resp.Status, data)
	}
	return response{resp.StatusCode, resp.Header.Get("X-Consul-Index"), string(data)}, err
}

// try is send with a timeout. It fails the test if the agent has exited.
func (a *agent) try(token, request, body string) (response, error) {
	a.t.Helper()
	select {
	case err := <-a.exited:
		a.t.Fatalf("%s exited: %v", a.name, err)
	default:
	}
	ctx, cancel := context.WithTimeout(a.t.Context(), timeout)
	defer cancel()
	return a.send(ctx, token, request, body)
}

// must makes a request with the management token and returns the response body.
func (a *agent) must(request, body string) string {
	a.t.Helper()
	r, err := a.try(rootToken, request, body)
	check(a.t, err)
	return r.body
}

func (a *agent) get(path string, into any) {
	a.t.Helper()
	check(a.t, json.Unmarshal([]byte(a.must("GET "+path, "")), into))
}

// waitFor waits until the response for path contains want.
func (a *agent) waitFor(path, want string) {
	a.t.Helper()
	eventually(a.t, func() error {
		r, err := a.try(rootToken, "GET "+path, "")
		if err == nil && !strings.Contains(r.body, want) {
			err = fmt.Errorf("%s: GET %s: no %s in %s", a.name, path, want, r.body)
		}
		return err
	})
}

func (a *agent) log() string {
	a.t.Helper()
	text, err := os.ReadFile(filepath.Join(a.workDir, "log"))
	check(a.t, err)
	return string(text)
}

// waitForLog waits until the agent has logged want.
func (a *agent) waitForLog(want string) {
	a.t.Helper()
	eventually(a.t, func() error {
		if !strings.Contains(a.log(), want) {
			return fmt.Errorf("%s has not logged %q", a.name, want)
		}
		return nil
	})
}

func (a *agent) nodeID() string {
	var self struct{ Config struct{ NodeID string } }
	a.get("/v1/agent/self", &self)
	return self.Config.NodeID
}

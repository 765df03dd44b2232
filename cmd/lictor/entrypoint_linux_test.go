package main

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"syscall"
	"testing"
	"time"

	"lictor/internal/test/kit/testport"
	"lictor/internal/test/kit/tier"
)

// A testImage is the image's file system in a temporary directory. The test binary stands in for lictor: see TestMain.
type testImage struct {
	*testing.T
	root                     string
	env                      []string
	http, dns, lan, wan, rpc int
}

func newTestImage(t *testing.T, env ...string) *testImage {
	p := testport.ReserveN(t, 5)
	im := &testImage{t, t.TempDir(), env, p[0], p[1], p[2], p[3], p[4]}
	for _, dir := range []string{"bin", "data", "dev/shm", "etc/lictor.d", "consul/data", "consul/config"} {
		im.must(os.MkdirAll(im.path(dir), 0o755))
	}
	self, err := os.Executable()
	im.must(err)
	for _, name := range []string{"lictor", "consul", entrypointName, healthcheckName} {
		im.must(os.Symlink(self, im.path("bin/"+name)))
	}
	return im
}

func (im *testImage) must(err error) {
	im.Helper()
	if err != nil {
		im.Fatal(err)
	}
}

func (im *testImage) path(name string) string { return filepath.Join(im.root, name) }

func (im *testImage) write(name, text string) {
	im.must(os.WriteFile(im.path(name), []byte(text), 0o600))
}

func (im *testImage) command(program string, args ...string) *exec.Cmd {
	ctx, cancel := context.WithTimeout(context.Background(), 3*time.Minute)
	im.Cleanup(cancel)
	cmd := exec.CommandContext(ctx, im.path("bin/"+program), args...)
	cmd.Dir = im.root
	cmd.Env = append([]string{"LICTOR_TEST_IMAGE_ROOT=" + im.root, "PATH=" + os.Getenv("PATH")}, im.env...)
	return cmd
}

// expect runs a program and checks its exit code and output.
func (im *testImage) expect(code int, text, program string, args ...string) {
	im.Helper()
	cmd := im.command(program, args...)
	if out, err := cmd.CombinedOutput(); cmd.ProcessState.ExitCode() != code || !strings.Contains(string(out), text) {
		im.Errorf("%v %s %v: want exit code %d and %q, got %v: %s", im.env, program, args, code, text, err, out)
	}
}

// portsFlag moves an agent to the reserved ports.
func (im *testImage) portsFlag() string {
	return fmt.Sprintf("-hcl=ports { http = %d dns = %d serf_lan = %d serf_wan = %d server = %d grpc = -1 grpc_tls = -1 } performance { raft_multiplier = 1 }",
		im.http, im.dns, im.lan, im.wan, im.rpc)
}

// start runs an agent until it serves HTTP.
func (im *testImage) start(program string, args ...string) (stop func()) {
	im.Helper()
	cmd := im.command(program, append(args, im.portsFlag())...)
	var log strings.Builder
	cmd.Stdout, cmd.Stderr = &log, &log
	im.must(cmd.Start())
	exited := make(chan struct{})
	go func() { _ = cmd.Wait(); close(exited) }()
	im.Cleanup(func() {
		_ = cmd.Process.Kill()
		if <-exited; im.Failed() {
			im.Log(log.String())
		}
	})
	for !strings.HasPrefix(im.request("GET", "/v1/status/leader", ""), "200") {
		select {
		case <-exited:
			im.Fatal("the agent exited")
		case <-time.After(20 * time.Millisecond):
		}
	}
	return func() { im.must(cmd.Process.Signal(syscall.SIGTERM)); <-exited }
}

// request returns the status code and body, or the error.
func (im *testImage) request(method, path, body string) string {
	req, err := http.NewRequest(method, fmt.Sprintf("http://127.0.0.1:%d%s", im.http, path), strings.NewReader(body))
	im.must(err)
	req.Close = true
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		return err.Error()
	}
	defer resp.Body.Close()
	data, err := io.ReadAll(resp.Body)
	im.must(err)
	return fmt.Sprintf("%d %s", resp.StatusCode, data)
}

// await repeats a request until its response contains want.
func (im *testImage) await(method, path, body, want string) {
	im.Helper()
	for deadline := time.Now().Add(time.Minute); ; time.Sleep(50 * time.Millisecond) {
		got := im.request(method, path, body)
		if strings.Contains(got, want) {
			return
		}
		if time.Now().After(deadline) {
			im.Fatalf("%s %s: got %s, want %s", method, path, got, want)
		}
	}
}

func TestEntrypointEnablesACLsFromEnvironment(t *testing.T) {
	t.Parallel()
	im := newTestImage(t, "CONSUL_BIND_INTERFACE=lo",
		`CONSUL_LOCAL_CONFIG={"acl": {"enabled": true, "default_policy": "deny", "tokens": {"initial_management": "secret"}}}`)
	stop := im.start(entrypointName, "consul", "agent", "-server", "-bootstrap")
	im.await("PUT", "/v1/agent/reload?token=secret", "", "200 ")
	im.await("PUT", "/v1/kv/a", "1", "403 ")
	_, err := os.Stat(im.path("consul/data/raft"))
	im.must(err)
	im.expect(0, "", healthcheckName)
	stop()
	im.expect(1, "connection refused", healthcheckName)
}

func TestEntrypointConfigPrecedence(t *testing.T) {
	t.Parallel()
	im := newTestImage(t, "CONSUL_BIND_INTERFACE=lo", "CONSUL_CLIENT_INTERFACE=lo",
		`CONSUL_LOCAL_CONFIG={"node_meta": {"b": "env", "c": "env", "d": "env"}}`)
	im.write("consul/config/a.hcl", `bind_addr = "127.0.0.2" client_addr = "127.0.0.2" node_meta { a = "first" b = "first" } http_config { block_endpoints = ["/v1/event"] }`)
	im.write("consul/config/local.json", "replaced by the variable")
	im.write("consul/config/z.hcl", `node_meta { c = "last" }`)
	im.start(entrypointName, "agent", "-server", "-node-meta=d:flag", "-config-dir=consul/config/")
	im.await("PUT", "/v1/agent/reload", "", "200 ")
	for _, want := range []string{`"a":"first"`, `"b":"env"`, `"c":"last"`, `"d":"flag"`, `"BindAddr":"127.0.0.1"`, `["/v1/event"]`} {
		im.await("GET", "/v1/agent/self", "", want)
	}
	im.expect(0, "", healthcheckName) // This server has no leader.
}

func TestEntrypointRejectsUnusableEnvironment(t *testing.T) {
	tier.Slow(t)
	t.Parallel()
	im := newTestImage(t)
	for _, env := range []string{
		`CONSUL_LOCAL_CONFIG={"acl": {"enabled": true}`,
		`CONSUL_LOCAL_CONFIG={"acls": {"enabled": true}}`,
		`CONSUL_LOCAL_CONFIG={} {"acl": {"enabled": true}}`,
		`CONSUL_LOCAL_CONFIG='{"acl": {"enabled": true}}'`,
		`CONSUL_LOCAL_CONFIG=null`,
		`CONSUL_LOCAL_CONFIG= `,
		`CONSUL_BIND_INTERFACE=missing0`,
		`CONSUL_CLIENT_INTERFACE=missing0`,
	} {
		im.env = []string{env}
		name, _, _ := strings.Cut(env, "=")
		im.expect(1, name, entrypointName, im.path("bin/consul"), "agent", "-dev", im.portsFlag())
	}
	im.write("file.json", "{}")
	for _, dir := range []string{"missing", "file.json"} {
		im.env = []string{"CONSUL_CONFIG_DIR=" + dir, "CONSUL_LOCAL_CONFIG={}"}
		im.expect(1, dir, entrypointName, "agent", "-dev", im.portsFlag())
	}
}

func TestEntrypointOpensExistingVolume(t *testing.T) {
	t.Parallel()
	im := newTestImage(t)
	server := []string{"agent", "-server", "-bootstrap-expect=1", "-bind=127.0.0.1", "-config-dir=etc/lictor.d"}
	stop := im.start("lictor", append(server, "-data-dir=data")...)
	im.await("PUT", "/v1/kv/a", "kept", "200 true")
	stop()
	reopen := func(flags ...string) {
		defer im.start(entrypointName, append(server, flags...)...)()
		im.await("GET", "/v1/kv/a?raw", "", "200 kept")
	}
	reopen()
	im.write("consul/data/node-id", "makes this directory the default")
	reopen("-data-dir=data")
	im.write("etc/lictor.d/data.hcl", `data_dir = "data"`)
	reopen()
}

func TestEntrypointRunsCommands(t *testing.T) {
	t.Parallel()
	im := newTestImage(t)
	im.expect(0, consulVersion, entrypointName, "consul", "version")
	im.expect(0, consulVersion, entrypointName, "-version")
	im.expect(0, "lictor watch", entrypointName, "watch", "-help") // not watch(1)
	im.expect(7, "a $b", entrypointName, "sh", "-c", `echo "$0"; exit 7`, "a $b")
	im.expect(127, `Did you mean "agent"`, entrypointName, "agnet")
}

// A supervisor can ask the kernel to signal its child when it dies. That must reach a program that replaces the process.
func TestExecKeepsParentDeathSignal(t *testing.T) {
	const script = "echo replaced; exec sleep 60"
	t.Run("entry point", func(t *testing.T) {
		t.Parallel()
		im := newTestImage(t)
		im.expectParentDeathSignal(im.command(entrypointName, "sh", "-c", script), func() {})
	})
	t.Run("connect envoy", func(t *testing.T) {
		t.Parallel()
		addr, cl := startAgent(t)
		im := newTestImage(t)
		_, err := cl.Raw().Write("/v1/agent/service/register",
			map[string]any{"Name": "p", "Kind": "connect-proxy", "Port": 1, "Proxy": map[string]string{"DestinationServiceName": "web"}}, nil, nil)
		im.must(err)
		im.install(script)
		im.expectParentDeathSignal(im.command("consul", "connect", "envoy", "-http-addr="+addr, "-grpc-addr=127.0.0.1:1", "-proxy-id=p",
			"-envoy-binary=bin/next", "-ignore-envoy-compatibility"), func() {})
	})
	t.Run("restart", func(t *testing.T) {
		tier.Slow(t)
		im := newTestImage(t)
		im.expectParentDeathSignal(im.command("lictor", "agent", im.portsFlag(), "-data-dir=data", "-node=c", "-bind=127.0.0.1"), func() {
			im.await("GET", "/v1/agent/self", "", "200 ")
			im.install(`case "$*" in "agent "*-node=c*) ` + script + `; esac; exec bin/consul "$@"`)
			im.request("PUT", "/v1/agent/restart", "")
		})
	})
}

// expectParentDeathSignal starts cmd and calls replace. Once cmd has printed "replaced", its parent dies.
func (im *testImage) expectParentDeathSignal(cmd *exec.Cmd, replace func()) {
	im.Helper()
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGTERM}
	out, err := cmd.StdoutPipe()
	im.must(err)
	started, replaced := make(chan error), make(chan struct{})
	go func() {
		runtime.LockOSThread() // the thread is the parent, and ends with this goroutine
		started <- cmd.Start()
		for lines := bufio.NewScanner(out); lines.Scan(); {
			if lines.Text() == "replaced" {
				break
			}
		}
		close(replaced)
	}()
	im.must(<-started)
	replace()
	<-replaced
	if err := cmd.Wait(); cmd.ProcessState.Sys().(syscall.WaitStatus).Signal() != syscall.SIGTERM {
		im.Errorf("the program ended with %v, want SIGTERM", err)
	}
}

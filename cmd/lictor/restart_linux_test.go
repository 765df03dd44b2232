package main

import (
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"testing"
	"time"

	"lictor/internal/test/kit/tier"
)

func (im *testImage) restart(code int, text string, flags ...string) {
	im.Helper()
	im.expect(code, text, "consul", append([]string{"restart", fmt.Sprintf("-http-addr=127.0.0.1:%d", im.http)}, flags...)...)
}

// expectNow is await without retries.
func (im *testImage) expectNow(method, path, body, want string) {
	im.Helper()
	if got := im.request(method, path, body); !strings.Contains(got, want) {
		im.Errorf("%s %s: want %q, got %.300s", method, path, want, got)
	}
}

// install switches the link bin/lictor to a shell script.
func (im *testImage) install(script string) {
	im.must(os.WriteFile(im.path("bin/next"), []byte("#!/bin/sh\n"+script), 0o700))
	im.must(os.Remove(im.path("bin/lictor")))
	im.must(os.Symlink("next", im.path("bin/lictor")))
}

func TestRestart(t *testing.T) {
	tier.Slow(t)
	const acls = `{"acl": {"enabled": true, "default_policy": "deny", "tokens": {"initial_management": "secret"}}}`
	server, client := newTestImage(t, "CONSUL_LOCAL_CONFIG="+acls), newTestImage(t)
	defer server.start(entrypointName, "agent", "-server", "-bootstrap", "-node=s", "-bind=127.0.0.1")()
	systemd, err := net.ListenPacket("unixgram", client.path("notify"))
	client.must(err)
	defer systemd.Close()
	client.env = []string{"NOTIFY_SOCKET=" + client.path("notify")}
	client.write("etc/lictor.d/acl.json", acls)
	client.write("etc/lictor.d/new.hcl", fmt.Sprintf(`retry_join = ["127.0.0.1:%d"] leave_on_terminate = false`, server.lan))
	defer client.start("lictor", "agent", "-config-dir=etc/lictor.d", "-data-dir=data", "-node=c", "-bind=127.0.0.1")()

	client.await("PUT", "/v1/kv/a?token=secret", "value", "200 ")
	client.restart(1, "Permission denied")
	client.await("PUT", "/v1/agent/token/default?token=secret", `{"Token": "secret"}`, "200 ")
	client.await("PUT", "/v1/session/create", `{"Name": "held"}`, "200 ")

	for config, reason := range map[string]string{
		`no_such_key = 1`: "no_such_key",
		fmt.Sprintf(`ports { https = %d }`, server.http):         "another process is using the port",
		`check { name = "a" ttl = "1s" service_id = "missing" }`: "missing",
	} {
		client.write("etc/lictor.d/new.hcl", config)
		client.restart(1, reason)
	}
	client.write("etc/lictor.d/new.hcl", `domain = "changed" leave_on_terminate = false`) // without retry_join
	for script, reason := range map[string]string{
		"exit 3":                      "exit code 3",
		"kill -9 $$":                  "a signal ended it",
		"exit 0":                      "not a Lictor binary",
		`echo " agent"`:               "not a Lictor binary",
		`printf " agent\n restart\n"`: "does not know the agent's flag -config-dir",
	} {
		client.install(script)
		client.restart(1, reason)
	}

	client.install(`case "$*" in *-node=c*) set -- "$@" -node-meta=binary:next; esac; exec bin/consul "$@"`)
	client.restart(0, "Agent restarted")
	client.expectNow("GET", "/v1/agent/self", "", `"binary":"next"`)
	client.expectNow("GET", "/v1/agent/self", "", `"DNSDomain":"changed`)
	client.expectNow("GET", "/v1/kv/a?raw", "", "200 value")
	client.must(systemd.SetReadDeadline(time.Now().Add(time.Minute)))
	for _, want := range []string{"READY=1", "RELOADING=1", "READY=1"} {
		message := make([]byte, 64)
		if n, _, err := systemd.ReadFrom(message); err != nil || string(message[:n]) != want {
			t.Fatalf("systemd got %q, %v; want %s", message, err, want)
		}
	}

	server.restart(0, "Agent restarted", "-token=secret")
	server.expectNow("GET", "/v1/session/node/c?stale&token=secret", "", `"held"`)
}

func TestRestartNeedsTheKeysInUse(t *testing.T) {
	tier.Slow(t)
	im := newTestImage(t, `CONSUL_LOCAL_CONFIG={"encryption_at_rest": {"key_file": "keys"}}`)
	setKeys := func(keys string) { im.must(os.WriteFile(im.path("keys"), []byte(keys), 0o600)) }
	old, next := strings.Repeat("E", 43)+"=\n", strings.Repeat("I", 43)+"=\n"
	setKeys(old)
	defer im.start(entrypointName, "agent", "-server", "-bootstrap", "-node=s", "-bind=127.0.0.1")()
	im.await("PUT", "/v1/kv/a", "value", "200 ")

	setKeys(next)
	im.restart(1, "still in use but missing")
	setKeys(next + old)
	im.restart(0, "Agent restarted")
	im.await("GET", "/v1/kv/a?raw", "", "200 value")
}

func TestRestartFailures(t *testing.T) {
	tier.Slow(t)
	im := newTestImage(t)
	defer im.start("lictor", "agent", "-dev")()
	im.restart(1, "-dev would lose all its data")

	older := httptest.NewServer(http.NotFoundHandler())
	defer older.Close()
	im.restart(1, "which needs Lictor", "-http-addr="+older.URL)
}

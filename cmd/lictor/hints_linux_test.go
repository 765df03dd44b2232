package main

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"lictor/cmd/lictor/cli"
	"lictor/internal/apiclient"
)

func TestHintsAppearOnlyOnATerminal(t *testing.T) {
	empty := http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, "null") })
	plain, secure := httptest.NewServer(empty), httptest.NewUnstartedServer(empty)
	defer plain.Close()
	missing := httptest.NewServer(http.NotFoundHandler())
	defer missing.Close()
	secure.Config.ErrorLog = log.New(io.Discard, "", 0)
	secure.StartTLS()
	defer secure.Close()
	const noToken, noCA = "No ACL token was sent", "CONSUL_CACERT or -ca-file"
	const lateFlag = "Flags must come before the arguments"
	for _, c := range []struct {
		address, line, hint string
		code                int
		shown               bool
	}{
		{plain.URL, "members", noToken, 2, true},
		{plain.URL, "members -token=a", noToken, 2, false},
		{plain.URL, "catalog services", noToken, 0, true},
		{plain.URL, "catalog nodes", noToken, 0, true},
		{plain.URL, "catalog instances web", noToken, 0, true},
		{plain.URL, "services list", "lictor catalog services", 1, true},
		{plain.URL, "services regster", "lictor catalog services", 1, false},
		{missing.URL, "services deregister -id=web", "another agent", 1, true},
		{secure.URL, "services deregister -id=web", "another agent", 1, false},
		{missing.URL, "maint -enable -service=web", "another agent", 1, true},
		{missing.URL, "maint -enable -node=n -service=web", "another agent", 1, false},
		{secure.URL, "members", noCA, 1, true},
		{secure.URL, "kv get a", noCA, 1, true},
		{plain.URL, "kv get app/ -recurse", lateFlag, 1, true},
		{plain.URL, "snapshot save a.snap --stale", lateFlag, 1, true},
		{plain.URL, "kv get a -help", lateFlag, 1, true},
		{plain.URL, "kv get a -other", lateFlag, 1, false},
		{plain.URL, "kv get a recurse", lateFlag, 1, false},
		{plain.URL, "kv get -- a -recurse", lateFlag, 1, false},
		{plain.URL, "kv get a -- -recurse", lateFlag, 1, false},
	} {
		env := map[string]string{"CONSUL_HTTP_ADDR": c.address}
		command := func(stderr io.Writer) {
			var out strings.Builder
			console := &cli.Console{Out: &out, Err: stderr, Getenv: func(name string) string { return env[name] }}
			if code := run(t.Context(), console, strings.Fields(c.line)); code != c.code || out.Len() > 0 {
				t.Errorf("%s: exit code %d, want %d; output %q", c.line, code, c.code, &out)
			}
		}
		text := onTerminal(t, 80, "", func(_ context.Context, terminal *cli.Console) { command(terminal.Err) })
		if strings.Contains(text, c.hint) != c.shown {
			t.Errorf("%s on a terminal: %q", c.line, text)
		}
		var piped strings.Builder
		if command(&piped); strings.Contains(piped.String(), c.hint) {
			t.Errorf("%s in a script: %q", c.line, &piped)
		}
	}
}

func TestTroubleshootWithoutASubcommand(t *testing.T) {
	agent := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		fmt.Fprint(w, cmp.Or(map[string]string{
			"/v1/status/leader": `"10.0.0.1:8300"`, "/v1/operator/autopilot/health": `{"Healthy": true, "FailureTolerance": 1}`,
		}[r.URL.Path], "null"))
	}))
	defer agent.Close()
	missing := httptest.NewServer(http.NotFoundHandler())
	defer missing.Close()
	const healthy, usage, list = "is the leader", "Usage: lictor troubleshoot <subcommand>", "Subcommands:"
	for _, c := range []struct {
		line, piped, first string
		code               int
	}{
		{"troubleshoot", "", healthy, 0},
		{"troubleshoot -http-addr " + missing.URL, "", "Error querying agent", 1},
		{"troubleshoot -unknown", "", "-unknown", 1},
		{"troubleshoot -h", "", usage, 0},
		{"troubleshoot", "stdout", usage, 1},
		{"troubleshoot", "stderr", usage, 1},
	} {
		var piped strings.Builder
		text := onTerminal(t, 80, "", func(ctx context.Context, console *cli.Console) {
			console.Getenv = func(name string) string { return map[string]string{"CONSUL_HTTP_ADDR": agent.URL}[name] }
			switch c.piped {
			case "stdout":
				console.Out = &piped
			case "stderr":
				console.Err = &piped
			}
			if code := run(ctx, console, strings.Fields(c.line)); code != c.code {
				t.Errorf("%+v: exit code %d", c, code)
			}
		}) + piped.String()
		before, after, _ := strings.Cut(text, list)
		if !strings.Contains(before, c.first) || !strings.Contains(after, "federation") || strings.Contains(after, list) ||
			strings.Contains(text, healthy) != (c.first == healthy) {
			t.Errorf("%+v:\n%s", c, text)
		}
	}
}

func TestFlagAfterAnArgumentIsStillStored(t *testing.T) {
	stored := make(chan string, 1)
	agent := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		stored <- string(body)
		fmt.Fprint(w, "true")
	}))
	defer agent.Close()
	text := onTerminal(t, 80, "", func(_ context.Context, terminal *cli.Console) {
		console := &cli.Console{Out: io.Discard, Err: terminal.Err, Getenv: func(string) string { return "" }}
		if code := run(t.Context(), console, []string{"kv", "put", "-http-addr", agent.URL, "app/db", "-token=SECRET"}); code != 0 {
			t.Errorf("exit code %d", code)
		} else if value := <-stored; value != "-token=SECRET" {
			t.Errorf("stored %q", value)
		}
	})
	if !strings.Contains(text, "-token is not read as a flag") || strings.Contains(text, "SECRET") {
		t.Errorf("the hint must name the flag, but not its value: %q", text)
	}
}

// hints returns what a command adds to standard error if only that is a terminal. Its output and exit code must be as in a script.
func (a *realAgent) hints(line string) string {
	a.t.Helper()
	wantCode, wantOut, piped := a.lictor(strings.Fields(line)...)
	env := map[string]string{"CONSUL_HTTP_ADDR": a.HTTPAddrs()[0].String()}
	raw := onTerminal(a.t, 80, "", func(ctx context.Context, terminal *cli.Console) {
		var out strings.Builder
		console := &cli.Console{Out: &out, Err: terminal.Err, Getenv: func(name string) string { return env[name] }}
		if code := run(ctx, console, strings.Fields(line)); code != wantCode || out.String() != wantOut {
			a.t.Errorf("%s: exit code %d and output %q, but in a script %d and %q", line, code, &out, wantCode, wantOut)
		}
	})
	return strings.TrimSpace(strings.Replace(screenText(raw), piped, "", 1))
}

// putJSON sends a PUT request that must succeed.
func (a *realAgent) putJSON(token, path, body string) {
	a.t.Helper()
	cl, err := apiclient.New(apiclient.Config{Address: a.HTTPAddrs()[0].String(), Token: token})
	if err != nil {
		a.t.Fatal(err)
	}
	defer cl.Close()
	if err := cl.Put(a.t.Context(), path, nil, json.RawMessage(body)); err != nil {
		a.t.Fatalf("%s: %v", path, err)
	}
}

func TestHintNamesThePeerOfAnIntentionSource(t *testing.T) {
	a := newRealAgent(t, oneServer)
	a.putJSON("", "/v1/config", `{"Kind":"service-intentions","Name":"db","Sources":[{"Name":"api","Action":"allow"}]}`)
	if got := a.hints("intention list"); got != "" {
		t.Errorf("without a peer: %q", got)
	}
	a.putJSON("", "/v1/config", `{"Kind":"service-intentions","Name":"api","Sources":[{"Name":"web","Action":"deny"},
		{"Name":"web","Peer":"west","Action":"allow"},{"Name":"*","Peer":"north","Action":"deny"}]}`)
	const hint = "The sources of these intentions are in a cluster peer, not in this cluster:\n" +
		"  peer west: web => api (allow)\n  peer north: * => api (deny)"
	for line, want := range map[string]string{
		"intention list": hint, "intention match api": hint, "intention match db": "", "intention match -source web": "",
	} {
		if got := a.hints(line); got != want {
			t.Errorf("%s on a terminal: got %q, want %q", line, got, want)
		}
		if code, out, stderr := a.lictor(strings.Fields(line)...); code != 0 || stderr != "" || strings.Contains(out, "west") {
			t.Errorf("%s in a script: exit code %d, output %q, standard error %q", line, code, out, stderr)
		}
	}
}

func TestHintForLoopbackInstances(t *testing.T) {
	a := newRealAgent(t, oneServer)
	register := func(node, service string) {
		a.putJSON("", "/v1/catalog/register", fmt.Sprintf(`{"Node":%q,"Address":%[1]q,"Service":{"Port":80,%s}}`, node, service))
	}
	const host, other = "192.0.2.1", "192.0.2.2"
	for _, c := range []struct {
		name, node, address, proxyNode, proxiedID string
		shown                                     bool
	}{
		{"ipv4", host, "127.0.0.1", "", "", true},
		{"ipv6", host, "::1", "", "", true},
		{"named", host, "localhost", "", "", true},
		{"reachable", host, "", "", "", false},
		{"dev", "127.0.0.1", "127.0.0.1", "", "", false},
		{"sidecar", host, "127.0.0.1", host, "sidecar", false},
		{"no-id", host, "127.0.0.1", host, "", false},
		{"other-id", host, "127.0.0.1", host, "second", true},
		{"other-node", host, "127.0.0.1", other, "other-node", true},
	} {
		register(c.node, fmt.Sprintf(`"Service":%q,"Address":%q`, c.name, c.address))
		if c.proxyNode != "" {
			register(c.proxyNode, fmt.Sprintf(`"Service":"%s-proxy","Kind":"connect-proxy",
				"Proxy":{"DestinationServiceName":%[1]q,"DestinationServiceID":%q}`, c.name, c.proxiedID))
		}
		if text := a.hints("troubleshoot service " + c.name); strings.Contains(text, "loopback address") != c.shown {
			t.Errorf("%s: %q", c.name, text)
		}
	}
	a.expectOutput(0, "troubleshoot service ipv4", "1 of 1 instances")
}

func TestHintForListsThatACLsFilter(t *testing.T) {
	const root, app = "5c1e2a3b-1111-4222-8333-444455550001", "5c1e2a3b-1111-4222-8333-444455550002"
	a := newRealAgent(t, oneServer+fmt.Sprintf(` acl { enabled = true default_policy = "deny" tokens { initial_management = %q agent = %[1]q } }`, root))
	a.expectOutput(0, "catalog nodes -token="+root, "127.0.0.1")
	a.putJSON(root, "/v1/acl/policy", `{"Name":"app","Rules":"key \"app\" { policy = \"read\" } agent_prefix \"\" { policy = \"read\" }"}`)
	a.putJSON(root, "/v1/acl/token", `{"SecretID":"`+app+`","Policies":[{"Name":"app"}]}`)
	a.putJSON(root, "/v1/acl/token/00000000-0000-0000-0000-000000000002", `{"Policies":[{"Name":"app"}]}`) // the anonymous token
	a.putJSON(root, "/v1/kv/app", "1")
	a.putJSON(root, "/v1/kv/secret", "1")
	a.putJSON(root, "/v1/config", `{"Kind":"service-intentions","Name":"db","Sources":[{"Name":"web","Action":"allow"}]}`)
	a.putJSON(root, "/v1/agent/service/register", `{"Name":"web","Check":{"TTL":"1h"}}`)
	a.expectOutput(0, "catalog instances -token="+root+" web", "critical")
	for _, line := range []string{
		"kv export %s", "kv export %s secret", "kv get %s -recurse", "kv get %s -keys", "kv list %s", "kv search %s 1",
		"config list %s -kind=service-intentions", "intention list %s", "members %s", "maint %s", "watch %s -type=services",
		"catalog nodes %s", "catalog services %s", "catalog instances %s web",
	} {
		for token, want := range map[string]string{"": "No ACL token was sent", app: "ACLs hid some results", root: ""} {
			command := fmt.Sprintf(line, "-token="+token)
			if text := a.hints(command); !strings.HasPrefix(text, want) || (want == "" && text != "") {
				t.Errorf("%s: hint %q, want %q", command, text, want)
			}
		}
	}
	if text := a.hints("kv export -token=" + app + " app"); text != "" {
		t.Errorf("a complete export has the hint %q", text)
	}
}

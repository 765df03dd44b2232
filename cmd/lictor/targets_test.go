package main

import (
	"bytes"
	"context"
	"net/http"
	"os"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"lictor/cmd/lictor/cli"
)

const targetACLs = `server = true bootstrap = true node_name = "n1" acl { enabled = true default_policy = "deny" tokens { initial_management = "root" } }`

// exampleFiles are the files that the commands' examples read.
var exampleFiles = map[string]string{
	"app.json": `[{"key": "a", "value": "YQ=="}]`, "ci.json": "{}", "ca.json": `{"Provider": "consul"}`, "bearer.jwt": "a.b.c", "token": "root",
	"web.hcl": "", "entry.hcl": `Kind = "service-defaults" Name = "web"`,
}

// exampleArguments replaces the arguments of the examples that would fail before their first request, or name another host.
var exampleArguments = map[string]string{
	"apply":             "-allow-delete-all -prune=shop .",
	"cluster adopt":     "-yes -ca=token -key=token",
	"config write":      "entry.hcl",
	"join":              "127.0.0.1:1",
	"services register": "-name=web",
	"snapshot restore":  "backup.snap",
	"watch":             "-type=event",
}

// hostCommands change or read this host, or call other addresses than -http-addr.
var hostCommands = []string{"cluster datacenter join", "connect envoy", "connect proxy", "connect redirect-traffic", "migrate cutover",
	"troubleshoot proxy", "troubleshoot upstreams"}

// A clientCommand is a command that calls the HTTP API, with arguments that are valid for it.
type clientCommand struct {
	cli.Command
	args []string
}

// clientCommands lists the commands that have the client flags, apart from hostCommands.
func clientCommands() []clientCommand {
	var all []clientCommand
	for _, row := range commands() {
		if row.New == nil || slices.Contains(hostCommands, row.Name) {
			continue
		}
		_, shared := cli.SplitFlags(row.Flags())
		if len(shared) == 0 {
			continue
		}
		example, _, _ := strings.Cut(row.Example, "\n")
		example, _, _ = strings.Cut(example, " > ")
		args, replaced := exampleArguments[row.Name]
		if !replaced {
			args = strings.TrimPrefix(example, "lictor "+row.Name)
		}
		all = append(all, clientCommand{row, splitLine(args)})
	}
	return all
}

// A targetAgent is an agent with ACLs. The working directory has the files of the examples.
type targetAgent struct {
	*realAgent
	readOnly bool         // writes are counted instead of sent
	writes   atomic.Int32 // of the last command
}

func newTargetAgent(t *testing.T) *targetAgent {
	a := &targetAgent{realAgent: newRealAgent(t, targetACLs)}
	t.Chdir(t.TempDir())
	for name, text := range exampleFiles {
		if err := os.WriteFile(name, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	eventually(t, "the agent saves a snapshot", func() bool {
		code, _ := a.run("snapshot save backup.snap")
		return code == 0
	})
	return a
}

func (a *targetAgent) RoundTrip(r *http.Request) (*http.Response, error) {
	if r.Method != http.MethodGet {
		a.writes.Add(1)
		if a.readOnly {
			return nil, os.ErrPermission
		}
	}
	r = r.Clone(r.Context())
	r.Close = true
	return http.DefaultTransport.RoundTrip(r)
}

// run runs a command with the management token. It returns the exit code and both outputs.
func (a *targetAgent) run(command string, args ...string) (int, string) {
	ctx, cancel := context.WithTimeout(a.t.Context(), time.Minute)
	defer cancel()
	var out bytes.Buffer
	env := map[string]string{"CONSUL_HTTP_ADDR": a.HTTPAddrs()[0].String(), "CONSUL_HTTP_TOKEN": "root"}
	c := &cli.Console{In: strings.NewReader(""), Out: &out, Err: &out, Getenv: func(name string) string { return env[name] }, Transport: a}
	a.writes.Store(0)
	code := run(ctx, c, append(strings.Fields(command), args...))
	return code, out.String()
}

const agentOnlyText = `acts only on the agent that it calls, which is in datacenter "dc1"`

// No agent can reach the datacenter, so a command that succeeds has acted somewhere else.
func TestEveryCommandActsInItsDatacenterOrIsRefused(t *testing.T) {
	sameEverywhere := []string{"acl templated-policy list", "acl templated-policy preview", "acl templated-policy read", "catalog datacenters",
		"config delete", "config write", "intention create", "intention delete"}
	refusals := []string{"No path to datacenter", agentOnlyText, "send the command to one of its agents", "-datacenter is not supported"}
	a := newTargetAgent(t)
	for _, command := range clientCommands() {
		if slices.Contains(sameEverywhere, command.Name) || command.Name == "migrate verify" { // that one needs a snapshot of Consul
			continue
		}
		code, out := a.run(command.Name+" -datacenter=nowhere", command.args...)
		explained := slices.ContainsFunc(refusals, func(text string) bool { return strings.Contains(out, text) })
		onlyWarns := command.Name == "services register" || command.Name == "acl set-agent-token"
		if !explained || (code == 0) != onlyWarns {
			t.Errorf("%s: exit %d: %s", command.Name, code, out)
		}
	}
	for _, line := range []string{"maint -datacenter=nowhere", "rtt -datacenter=nowhere n1",
		"watch -datacenter=nowhere -type=agent_service -service-id=web", "watch -datacenter=nowhere -type=connect_leaf -service=web"} {
		if code, out := a.run(line); code == 0 || !strings.Contains(out, agentOnlyText) {
			t.Errorf("%s: exit %d: %s", line, code, out)
		}
	}
}

func TestOwnDatacenterIsRecognizedWithoutAgentRead(t *testing.T) {
	a := newTargetAgent(t)
	const secret = "11111111-2222-3333-4444-555555555555"
	for _, line := range []string{"members -datacenter=DC1", "acl token create -service-identity=web -secret=" + secret, "services register -name=web"} {
		if code, out := a.run(line); code != 0 {
			t.Fatalf("%s: exit %d: %s", line, code, out)
		}
	}
	if code, out := a.run("services deregister -id=web -datacenter=dc2 -token=" + secret); code == 0 || !strings.Contains(out, agentOnlyText) {
		t.Errorf("another datacenter: exit %d: %s", code, out)
	}
	if code, out := a.run("services deregister -id=web -datacenter=dc1 -token=" + secret); code != 0 {
		t.Errorf("the agent's datacenter: exit %d: %s", code, out)
	}
}

// Flags end at the first argument. A command that went on without the later ones would write to the wrong datacenter or agent.
func TestNoCommandWritesIfItWouldIgnoreAFlag(t *testing.T) {
	a := newTargetAgent(t)
	a.readOnly = true
	for _, command := range clientCommands() {
		if strings.Contains(command.Args, "COMMAND...") || command.Name == "monitor" { // the flag belongs to the child; monitor never ends
			continue
		}
		endings := []string{"stray -datacenter=nowhere"}
		if command.Args == "[flags]" {
			endings = append(endings, "false")
		}
		for _, ending := range endings {
			_, out := a.run(command.Name, slices.Concat(command.args, strings.Fields(ending))...)
			if a.writes.Load() > 0 && command.Name != "acl templated-policy preview" { // it reads with POST
				t.Errorf("%s sent a write despite %q: %s", command.Name, ending, out)
			}
		}
	}
}

func TestNoCommandChangesTheParentOfAPrefix(t *testing.T) {
	changes := map[string]string{"kv purge": "-recurse", "kv rollback": "-recurse -to=1 -yes", "kv history-config enable": "", "kv history-config disable": ""}
	a := newTargetAgent(t)
	for _, row := range commands() {
		flags, listed := changes[row.Name]
		if !row.Confirms || !strings.Contains(row.Args, "PREFIX") || row.Name == "lock" || row.Name == "kv delete" { // see TestDoubledSlashes
			continue
		}
		for _, prefix := range []string{"app//", "//", "app/./", "app/x/.."} {
			code, out := a.run(row.Name+" "+flags, prefix)
			if !listed || code == 0 || a.writes.Load() > 0 || !strings.Contains(out, "parent folder") {
				t.Errorf("%s %s: exit %d: %s", row.Name, prefix, code, out)
			}
		}
	}
}

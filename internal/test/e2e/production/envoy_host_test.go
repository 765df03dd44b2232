//go:build e2e && linux

package production

import (
	"fmt"
	"os"
	"regexp"
	"strings"
	"testing"
	"time"

	"lictor/internal/test/kit/envoyproc"
	"lictor/internal/test/kit/manual"
	"lictor/internal/test/kit/proccluster"
)

const meshPages = repo + "/docs/mesh/"

// gatewayRules follows the table "ACL tokens" of gateways.md, for the services of its examples.
var gatewayRules = map[string]string{
	"api":         `service "edge" { policy = "write" } service "api" { policy = "read" } service "api-sidecar-proxy" { policy = "read" } mesh = "read"`,
	"ingress":     `service "ingress" { policy = "write" } service "api" { policy = "read" } service "api-sidecar-proxy" { policy = "read" }`,
	"terminating": `service "egress" { policy = "write" } service "billing" { policy = "write" }`,
	"mesh":        `service "mesh-gateway" { policy = "write" } service_prefix "" { policy = "read" } mesh = "write"`,
}

var (
	devAgentBlock = regexp.MustCompile("<!-- test: terminal until ready -->\n *```sh\n *lictor agent -dev.*\n *```")
	// builtInProxyBlock has the groups condition, indentation and service ID.
	builtInProxyBlock = regexp.MustCompile("<!-- test: terminal until (.*) -->\n( *)```sh\n *lictor connect proxy -sidecar-for=(\\S+)\n *```")
	// envoyCommand matches a command that ends its block. Its groups are the indentation and the command.
	envoyCommand = regexp.MustCompile("(?m)^( *)(.*lictor connect envoy .*)\n *```$")
	proxyFlag    = regexp.MustCompile(`-sidecar-for=([a-z]+)|-gateway=(\w+)`) // api-v2 is an instance of api
	adminFlag    = regexp.MustCompile(`-admin-bind=(\S+)`)
)

// A meshHost is a client agent's host, on which an operator follows the mesh pages with Envoy.
// The operator has the management token, but registrations and Envoys get only the permissions that the pages name.
type meshHost struct {
	*programHost
	shell        *manual.Shell
	serviceToken string // has the identities of api and web
	sidecars     int    // counts those that replace a built-in proxy
}

// startEnvoySite builds the production cluster, without the walkthrough's checks: they register a service web.
func startEnvoySite(t *testing.T) *site {
	s := bootSite(t, proccluster.Binary())
	s.shell.RunPage(t, readTasks(t, "production.md").find(t, "Build the cluster").section)
	s.readCredentials(t)
	return s
}

// meshHost installs Envoy on an enrolled host, and turns on gRPC as envoy.md says. A rejected update on that host fails the test.
func (s *site) meshHost(t *testing.T, addr string) *meshHost {
	caFile := s.hosts[addr].path("/run/lictor/ca.pem")
	api, err := newAPI(addr, caFile, s.token)
	proccluster.Must(t, err)
	h := &meshHost{programHost: &programHost{T: t, host: s.hosts[addr], agent: api, acls: api, caFile: "/run/lictor/ca.pem", dir: t.TempDir()}}
	t.Cleanup(func() {
		for _, line := range envoyproc.NACKs(h.host.agent().Log(), "") {
			t.Errorf("an Envoy on %s rejected an update: %s", addr, line)
		}
	})
	// The mount lets any user run Envoy, wherever the binary is.
	h.host.run(t, fmt.Sprintf("touch /usr/local/bin/envoy && mount --bind %q /usr/local/bin/envoy", envoyproc.Binary(t)))
	h.shell = manual.StartShell(t, h.bash(s.token).Cmd(t.Context()), "")
	h.run(`printf 'cacert /run/lictor/ca.pem\nheader "X-Consul-Token: %s"\nmax-time 30\n' "$CONSUL_HTTP_TOKEN" >>~/.curlrc`)
	h.run(h.fromPage(meshPages+"envoy.md", "(?s)```sh\n(echo 'ports .*?)```"))
	h.await("the agent is back", "curl -fsS https://localhost:8501/v1/agent/ready", "")
	h.serviceToken = h.createToken("-service-identity=api -service-identity=web")
	return h
}

// bash returns a shell with a token, which finds only the host's programs.
func (h *meshHost) bash(token string, args ...string) proccluster.Command {
	command := h.command("bash", args...)
	command.Env = []string{"HOME=" + h.dir, "PATH=/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin", "CONSUL_HTTP_TOKEN=" + token}
	return command
}

// run runs commands that must succeed in the operator's shell, and returns their trimmed output.
func (h *meshHost) run(commands string) string {
	h.Helper()
	output, ok := h.shell.Run(h, commands)
	if !ok {
		h.Fatalf("%s failed:\n%s", commands, output)
	}
	return strings.TrimSpace(output)
}

// await repeats a command until it succeeds and its output contains a text.
func (h *meshHost) await(description, command, want string) {
	h.Helper()
	h.eventually(description, proccluster.Every(250*time.Millisecond, func() error {
		if output, ok := h.shell.Run(h, command); !ok || !strings.Contains(output, want) {
			return fmt.Errorf("%s printed %q, want %q", command, output, want)
		}
		return nil
	}))
}

// createToken returns a global token, once this datacenter knows it.
func (h *meshHost) createToken(flags string) string {
	h.Helper()
	token := h.run("lictor acl token create -format=json " + flags + " | jq -er .SecretID")
	h.await("the token is replicated", "lictor acl token read -self -token="+token, token)
	return token
}

// section returns the text of a mesh page from a heading to the next one.
func (h *meshHost) section(page, heading string) string {
	h.Helper()
	return h.fromPage(meshPages+page, `(?s)\n##+ `+regexp.QuoteMeta(heading)+`\n(.*?)(?:\n##|$)`)
}

// follow runs a section of a mesh page against the host's agent instead of a -dev agent, and with Envoy instead of the
// built-in proxy. It also takes pairs of old and new text.
func (h *meshHost) follow(page, heading string, pairs ...string) {
	h.Helper()
	h.Logf("%s: following %q on %s", page, heading, h.host.addr)
	text := with(devAgentBlock.ReplaceAllString(h.section(page, heading), ""), append(pairs,
		"localhost:8500", "https://localhost:8501", "lictor services register ", "lictor services register -token="+h.serviceToken+" ")...)
	if !strings.Contains(text, "```") {
		h.Fatalf("%s: the section %q has no command", page, heading)
	}
	text = builtInProxyBlock.ReplaceAllStringFunc(text, func(block string) string {
		m := builtInProxyBlock.FindStringSubmatch(block)
		return fmt.Sprintf("```sh\n%[2]s%[3]s\n%[2]s```\n<!-- test: wait until %[1]s -->", m[1], m[2], h.sidecarCommand(m[3]))
	})
	runText := func(text string) {
		parsed, err := manual.Parse(page+", "+heading, text)
		proccluster.Must(h, err)
		h.shell.RunPage(h, parsed)
	}
	// Envoy stays in the foreground, so each of its commands gets a process of its own.
	for m := envoyCommand.FindStringSubmatchIndex(text); m != nil; m = envoyCommand.FindStringSubmatchIndex(text) {
		runText(text[:m[4]] + ":" + text[m[5]:m[1]])
		h.startEnvoy(text[m[4]:m[5]])
		text = text[m[1]:]
	}
	runText(text)
}

// sidecarCommand adapts the command of "Starting Envoy" to a service instance.
func (h *meshHost) sidecarCommand(id string) string {
	h.sidecars++
	command := h.fromPage(meshPages+"envoy.md", `(?m)^(lictor connect envoy -sidecar-for=web .*)$`)
	return with(command, "=web", "="+id, ":19000", fmt.Sprint(":", 19100+h.sidecars))
}

// startEnvoy runs a page's command with a token for only that proxy, and waits until Envoy is ready.
func (h *meshHost) startEnvoy(command string) {
	h.Helper()
	proxy, admin := proxyFlag.FindStringSubmatch(command), "localhost:19000"
	if m := adminFlag.FindStringSubmatch(command); m != nil {
		admin = m[1]
	}
	token := ""
	switch kind := proxy[2]; {
	case strings.HasPrefix(command, "CONSUL_HTTP_TOKEN="): // the page has created the token
	case kind != "":
		policy := kind + "-gateway-" + datacenterName(h.host.addr)
		h.run(fmt.Sprintf(`lictor acl policy create -name=%s -rules='node_prefix "" { policy = "read" } %s'`, policy, gatewayRules[kind]))
		h.await("the policy is replicated", "lictor acl policy read -name="+policy, policy)
		token = h.createToken("-policy-name=" + policy)
		command += " -grpc-addr=https://localhost:8503"
	default:
		token = h.createToken("-service-identity=" + proxy[1])
	}
	envoy := proccluster.StartProcess(h, "Envoy "+proxy[0], h.bash(token, "-c", "exec env "+command+" -- --concurrency 1 --log-level warn"))
	get := func(path string) (string, error) { return h.command("curl", "-qfsS", admin+path).Run() }
	proccluster.Must(h, envoy.Await(proccluster.Timeout, proccluster.Every(250*time.Millisecond, func() error {
		_, err := get("/ready")
		return err
	})))
	h.Cleanup(func() { // before the cleanup that kills Envoy
		stats, err := get("/stats?filter=update_rejected")
		if err == nil {
			err = envoyproc.CheckStats(stats)
		}
		if err != nil {
			h.Errorf("%s: %v", envoy.Name, err)
		}
	})
}

// registerWeb registers web with a sidecar that has these upstreams, in HCL.
func (h *meshHost) registerWeb(token, upstreams string) {
	h.Helper()
	file := h.write("upstreams.hcl", `service { name = "web", port = 8080, connect { sidecar_service { proxy { upstreams = [`+upstreams+`] } } } }`)
	h.run("lictor services register -token=" + token + " " + file)
}

// serve starts a web server on a host, whose index page is text.
func (h *meshHost) serve(on *host, addr, port, text string) {
	dir := h.TempDir()
	proccluster.Must(h, os.WriteFile(dir+"/index.html", []byte(text), 0o600))
	proccluster.StartProcess(h, text, on.command("python3", "-m", "http.server", "--bind", addr, "-d", dir, port))
}

//go:build e2e

package migration

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/golang-jwt/jwt/v5"

	"lictor/internal/test/kit/proccluster"
)

// TestEnrollment follows docs/operations/migrating-enrollment.md under load. The agents have JSON with legacy keys, and share
// a token. One client has only a default token, one has auto_encrypt and a persisted token, and one has auto_config.
func TestEnrollment(t *testing.T) {
	t.Parallel()
	c := newCluster(t)
	c.persistTokens = true
	servers, clients := startConsul(c)
	load := startLoad(c, clients)
	c.check(cutOverInPlace(c, servers, func(s *agent, _ []string) bool {
		s.Settings["snapshot_agent"] = object{"local_storage": object{"path": t.TempDir()}}
		s.Settings["auto_config"] = object{"authorization": object{"enabled": true, "static": object{
			"jwt_validation_pub_keys": []string{c.read("dc1-client-consul-0.pem")}, "jwt_supported_algs": []string{"ES256"}}}}
		s.startWithDirectory("-await-restore")
		return true
	}))
	clients[0].Settings["acl"].(object)["tokens"] = object{"default": agentToken}
	clients[1].must("PUT", "/v1/agent/token/agent", fmt.Sprintf(`{"Token": %q}`, agentToken))
	for _, a := range clients {
		a.stop()
		a.startWithDirectory()
		load.awaitProgress()
	}
	auto := startAutoConfigClient(c, servers)
	all := slices.Concat(servers, clients, []*agent{auto})

	servers[0].operate("operator upgrade finalize")
	servers[0].operate("cluster adopt -ca=consul-agent-ca.pem -key=consul-agent-ca-key.pem -yes")
	for _, role := range []string{"server", "client"} {
		c.run("/bin/sh", "-c", `"$0" cluster token create -http-addr="$1" -role="$2" >"$2.token"`, c.lictor, servers[0].Addr("http"), role)
	}
	clients[0].refuseAdoption("role", "-token-file=server.token")
	for _, a := range all {
		if a == auto {
			a.refuseAdoption("is named c3", "-token-file=client.token", "-agent-flags="+a.sources()+" -node=other")
		} else {
			a.refuseAdoption(`key_prefix "_rexec" { policy = "write" }`)
		}
		a.enroll()
		awaitHealthy(c, servers[0])
		load.awaitProgress()
	}
	servers[0].must("GET", "/v1/acl/token/self?token="+agentToken, "")
	if persisted, _ := os.ReadFile(filepath.Join(clients[1].dataDir(), "acl-tokens.json")); strings.Contains(string(persisted), agentToken) {
		t.Error("the persisted token overrides the one from enrollment")
	}

	for _, step := range []string{"rotate-gossip-key", "rotate-ca trust", "rotate-ca switch", "rotate-ca finish"} {
		servers[0].operate("cluster " + step)
	}
	c.check(os.Remove(c.path("consul-agent-ca.pem")))
	for _, a := range []*agent{servers[2], clients[1], auto} {
		a.stop()
		a.startWithDirectory()
	}
	for _, a := range all {
		a.await("PUT", "/v1/kv/enrolled", a.Name, "true")
		a.await("GET", "/v1/agent/self", "", `"ACLDefaultPolicy":"deny"`)
	}
	load.awaitProgress()
	load.verify(clients[0])
}

func (c *cluster) read(name string) string {
	text, err := os.ReadFile(c.path(name))
	c.check(err)
	return string(text)
}

// startAutoConfigClient signs the intro token with the key of the clients' certificate.
func startAutoConfigClient(c *cluster, servers []*agent) *agent {
	key, err := jwt.ParseECPrivateKeyFromPEM([]byte(c.read("dc1-client-consul-0-key.pem")))
	c.check(err)
	intro, err := jwt.NewWithClaims(jwt.SigningMethodES256, jwt.MapClaims{"iat": time.Now().Unix(), "exp": time.Now().Add(time.Hour).Unix()}).SignedString(key)
	c.check(err)
	a := c.newAgent("c3", "client")
	for _, name := range []string{"acl", "encrypt", "cert_file", "key_file"} {
		delete(a.Settings, name)
	}
	a.Settings["auto_config"] = object{"enabled": true, "intro_token": intro, "server_addresses": addrs(servers, "server")}
	a.startWithDirectory()
	c.check(a.WaitReady())
	return a
}

func (a *agent) configDir() string { return filepath.Join(a.WorkDir, "consul.d") }

func (a *agent) sources() string {
	return "-config-file=" + a.configFile() + " -config-dir=" + a.configDir()
}

// startWithDirectory starts Lictor with a configuration directory for the file of enrollment.
func (a *agent) startWithDirectory(flags ...string) {
	a.c.check(os.MkdirAll(a.configDir(), 0o700))
	a.Settings["enrollment"] = object{"public_dir": filepath.Join(a.WorkDir, "run")}
	a.start(a.c.lictor, append(flags, "-config-dir="+a.configDir())...)
}

func (a *agent) operate(line string) {
	a.c.Helper()
	a.c.ok(a.CLI(strings.Fields(line)...).Run())
}

func (a *agent) adoptCommand(flags ...string) proccluster.Command {
	return a.CLI(append([]string{"cluster", "join", "-adopt", "-no-start", "-config-dir=" + a.configDir(), "-agent-flags=" + a.sources()}, flags...)...)
}

func (a *agent) refuseAdoption(text string, flags ...string) {
	a.c.Helper()
	out, err := a.adoptCommand(flags...).Run()
	if written, _ := os.ReadDir(a.configDir()); err == nil || !strings.Contains(out, text) || len(written) > 0 {
		a.c.Fatalf("%s wrote %v; want a refusal with %q:\n%s", a.Name, written, text, out)
	}
}

// enroll also repeats the command, as after an interruption before its last write, and after a success.
func (a *agent) enroll() {
	command := a.adoptCommand("-token-file=client.token")
	if a.Settings["server"] == true {
		command = a.adoptCommand("-token-file=server.token")
	}
	out, err := command.Run()
	a.c.check(err)
	a.c.Log(out)
	a.c.check(os.Remove(filepath.Join(a.configDir(), "0-enrollment.hcl")))
	a.c.ok(command.Run())
	a.c.ok(command.Run())
	a.operate("restart")
}

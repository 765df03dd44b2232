package main

import (
	"encoding/json"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"lictor/agent"
	"lictor/agent/config"
	"lictor/internal/test/kit/ready"
	"lictor/internal/test/kit/tier"
)

// runningCluster is a cluster directory whose only server runs in the test.
type runningCluster struct {
	clusterDir
	host  string // the server's configuration directory
	ports []any
	agent *agent.Agent
}

func newRunningCluster(t *testing.T, flags ...string) *runningCluster {
	t.Helper()
	tier.Slow(t)
	c := &runningCluster{host: t.TempDir(), ports: freePorts(t, 5)}
	c.clusterDir = newClusterDir(t, append(flags, "-servers=1", "-address=127.0.0.1", "-config-dir="+c.host)...)
	c.write("server-1/lictor.hcl", strings.Replace(c.read("server-1/lictor.hcl"), "= 8501", fmt.Sprint("= ", c.ports[0]), 1))
	c.start()
	t.Cleanup(func() { c.agent.Stop() })
	return c
}

// start starts the server with an empty data directory, and waits until it is ready.
func (c *runningCluster) start() {
	c.t.Helper()
	c.copyFiles()
	local := fmt.Sprintf(`ports { dns = %d serf_lan = %d serf_wan = %d server = %d } data_dir = %q performance { raft_multiplier = 1 }
		snapshot_agent { local_storage { path = %q } }`, c.ports[1], c.ports[2], c.ports[3], c.ports[4], c.t.TempDir(), c.t.TempDir())
	var err error
	c.agent, err = agent.New(agent.Config{Output: io.Discard, Build: agent.Build{Version: consulVersion, LictorVersion: lictorVersion},
		Load: func() (*config.Loaded, error) {
			return config.Load(config.Options{Paths: []string{c.host}, Fragments: []string{local}})
		}})
	if err == nil {
		err = c.agent.Start()
	}
	if err != nil {
		c.t.Fatal(err)
	}
	ready.Wait(c.t, c.agent.Handler())
}

func (c *runningCluster) copyFiles() {
	c.t.Helper()
	files, _ := filepath.Glob(filepath.Join(c.dir, "server-1", "*"))
	for _, file := range files {
		text := c.read("server-1/" + filepath.Base(file))
		text = strings.Replace(text, "retry_join =", "# retry_join =", 1) // it names the default port
		if err := os.WriteFile(filepath.Join(c.host, filepath.Base(file)), []byte(text), 0o600); err != nil {
			c.t.Fatal(err)
		}
	}
}

func (c *runningCluster) push() {
	c.t.Helper()
	c.copyFiles()
	c.agent.ReloadNow()
}

// lictor runs a command, whose name has the given number of words, with the management token.
func (c *runningCluster) lictor(words int, args ...string) string {
	c.t.Helper()
	line := append(args[:words:words], fmt.Sprint("-http-addr=https://127.0.0.1:", c.ports[0]), "-ca-file="+c.dir+"/cli/ca.pem",
		"-client-cert="+c.dir+"/cli/cli.pem", "-client-key="+c.dir+"/cli/cli-key.pem", "-token-file="+c.dir+"/management.token")
	code, out, errOut := invoke(append(line, args[words:]...)...)
	if code != 0 {
		c.t.Fatalf("%q: exit %d: %s%s", args, code, out, errOut)
	}
	return out + errOut
}

func (c *runningCluster) accessor(name string) string {
	c.t.Helper()
	var records map[string]struct{ AccessorID string }
	if err := json.Unmarshal([]byte(c.read("tokens.json")), &records); err != nil {
		c.t.Fatal(err)
	}
	return records[name].AccessorID
}

func TestInitTokens(t *testing.T) {
	c := newRunningCluster(t, "-production")
	c.run("tokens", 0, "Bootstrapped")
	if got := c.lictor(1, "check-security"); got != "No insecure settings found.\n" {
		t.Error(got)
	}
	before := dirContents(t, c.dir)
	if got := c.run("tokens", 0, ""); got != "==> All tokens exist\n" || dirContents(t, c.dir) != before {
		t.Errorf("a second run changed something: %s", got)
	}
	c.checkModes()

	c.refuses("tokens -recreate=dns", "still exists")
	c.refuses("tokens -recreate=typo", "the tokens are")
	old := c.config("server-1").ACL.Tokens.DNS
	c.lictor(3, "acl", "token", "delete", "-accessor-id="+c.accessor("dns"))
	c.refuses("tokens", "-recreate=dns")
	if got := c.lictor(1, "check-security"); !strings.Contains(got, "NXDOMAIN") {
		t.Errorf("no warning about the deleted token: %s", got)
	}
	c.run("tokens -recreate=dns", 0, "server-1/tokens.hcl")
	if c.config("server-1").ACL.Tokens.DNS == old {
		t.Error("a deleted secret is valid again")
	}

	c.run("add -client -address=10.0.0.11", 0, "client-1")
	c.run("tokens", 0, "Created the token client-1")
	accessor := c.accessor("client-1")
	c.run("remove client-1", 0, "")
	c.run("tokens", 0, "Deleted the token of the removed agent client-1")
	if strings.Contains(c.lictor(3, "acl", "token", "list"), accessor) {
		t.Error("the removed agent still has a token")
	}

	management := c.read("management.token")
	if err := c.agent.Stop(); err != nil {
		t.Fatal(err)
	}
	c.start()
	c.run("tokens", 0, "Created the token dns")
	if c.read("management.token") != management {
		t.Error("rebuilding the cluster replaced the management token of its snapshots")
	}
}

func TestInitTokensDeletesRestoredTokens(t *testing.T) {
	c := newRunningCluster(t, "-production")
	c.run("add -client -address=10.0.0.11", 0, "")
	c.run("tokens", 0, "")
	removed, replaced := c.accessor("client-1"), c.accessor("ui")
	snapshot := filepath.Join(t.TempDir(), "snapshot")
	c.lictor(2, "snapshot", "save", snapshot)
	c.run("remove client-1", 0, "")
	c.lictor(3, "acl", "token", "delete", "-accessor-id="+replaced)
	c.run("tokens -recreate=ui", 0, "Deleted the token of the removed agent client-1")
	c.run("add -client -address=10.0.0.11 -name=client-1", 0, "")

	c.lictor(2, "snapshot", "restore", snapshot)
	c.run("tokens -recreate=ui", 0, "Deleted an earlier token of client-1")
	got := c.lictor(3, "acl", "token", "list")
	if strings.Contains(got, removed) || strings.Contains(got, replaced) || !strings.Contains(got, c.accessor("client-1")) {
		t.Errorf("want neither %s nor %s, but the new token of client-1:\n%s", removed, replaced, got)
	}
}

// Without -production, the command writes the secrets for the operator to copy. It never guesses at a cluster that is already bootstrapped.
func TestInitTokensWithoutProduction(t *testing.T) {
	c := newRunningCluster(t)
	c.run("tokens", 0, "server-1/tokens.hcl")
	if got := c.lictor(1, "check-security"); !strings.Contains(got, "DNS has no token") {
		t.Errorf("no warning before the tokens are copied: %s", got)
	}
	c.push()
	if got := c.lictor(1, "check-security"); got != "No insecure settings found.\n" {
		t.Error(got)
	}
	moved := filepath.Join(t.TempDir(), "token")
	if err := os.Rename(filepath.Join(c.dir, "management.token"), moved); err != nil {
		t.Fatal(err)
	}
	c.refuses("tokens", "give a management token with -token-file")
	c.run("tokens -token-file="+moved, 0, "All tokens exist")
	c.write("tokens.json", `{"dns": null}`)
	c.refuses("tokens -token-file="+moved, "tokens.json")
}

func TestInitTokensForSecondary(t *testing.T) {
	one := newRunningCluster(t, "-production")
	two := newClusterDir(t, "-production", "-servers=1", "-address=10.1.0.1", "-dc=dc2", "-beside="+one.dir)
	two.refuses("tokens -beside="+one.dir, "ACLs are not bootstrapped")
	one.run("tokens", 0, "")
	two.run("tokens -beside="+one.dir, 0, "Created the token replication")
	if got := one.lictor(3, "acl", "token", "list"); !strings.Contains(got, "server-1 (Datacenter: dc2)") {
		t.Error(got)
	}
}

func TestInitRotateCA(t *testing.T) {
	c := newRunningCluster(t, "-production")
	c.run("tokens", 0, "")
	old := c.read("ca/ca.pem")
	c.refuses("rotate-ca switch", "first run lictor init rotate-ca trust")
	c.refuses("rotate-ca finish", "No rotation")
	c.run("rotate-ca trust", 0, "Restart each Envoy")
	next := c.read("ca-next/ca.pem")
	c.run("rotate-ca trust", 0, "both CAs")
	c.refuses("rotate-ca finish", "first run lictor init rotate-ca switch")
	c.refuses("rotate-ca switch -wait=0s", "do not serve the certificate")
	c.push()
	c.run("rotate-ca switch", 0, "from the new CA")
	c.refuses("rotate-ca trust", "past this step")
	c.refuses("rotate-ca finish -wait=0s", "do not serve the certificate")
	c.push()
	c.run("rotate-ca finish", 0, "only the new CA")
	c.push()
	c.run("status", 0, "in use")
	for _, dir := range []string{"ca", "cli", "prometheus", "server-1"} {
		if c.read(dir+"/ca.pem") != next {
			t.Errorf("%s does not have only the new CA", dir)
		}
	}
	if c.read("removed/ca-previous/ca.pem") != old {
		t.Error("the old CA was lost")
	}

	c.run("renew -days=2", 0, "1 agents")
	c.refuses("status -wait=0s", "server-1")
	c.push()
	c.run("status", 0, "in use")
	c.checkModes()
}

func TestInitRotateGossipKey(t *testing.T) {
	c := newRunningCluster(t, "-production")
	c.run("tokens", 0, "")
	old := c.config("server-1").Gossip.EncryptKey
	c.run("rotate-gossip-key -force -token-file="+c.dir+"/ui.token", 1, "Run the command again")
	key := strings.TrimSpace(c.read("gossip-key.next"))
	if c.config("server-1").Gossip.EncryptKey != old {
		t.Error("the directory has a key that the cluster does not")
	}
	c.run("rotate-gossip-key", 0, "Removed the old keys")
	if got := c.lictor(1, "keyring", "-list"); !strings.Contains(got, key) || strings.Contains(got, old) {
		t.Errorf("keyring: %s", got)
	}
	c.run("add -client -address=10.0.0.11", 0, "")
	if c.config("server-1").Gossip.EncryptKey != key || c.config("client-1").Gossip.EncryptKey != key {
		t.Error("the directory lacks the new key")
	}
	c.run("rotate-gossip-key", 0, "Removed the old keys")
	if c.config("client-1").Gossip.EncryptKey == key {
		t.Error("a second rotation reused the key")
	}
}

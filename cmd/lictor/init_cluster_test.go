package main

import (
	"archive/tar"
	"encoding/json"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"lictor/agent/config"
)

// clusterDir is a directory that lictor init has written.
type clusterDir struct {
	t   *testing.T
	dir string
}

func newClusterDir(t *testing.T, flags ...string) clusterDir {
	t.Helper()
	c := clusterDir{t, filepath.Join(t.TempDir(), "cluster")}
	if code, text := runInit(append(flags, "-dir="+c.dir)...); code != 0 {
		t.Fatal(text)
	}
	return c
}

func newProductionDir(t *testing.T) clusterDir {
	t.Helper()
	return newClusterDir(t, "-production", "-address=10.0.0.1", "-address=10.0.0.2", "-address=10.0.0.3", "-client-address=10.0.0.11")
}

// run runs a subcommand, checks its exit code and that its output has a text, and returns the output.
func (c clusterDir) run(line string, code int, want string) string {
	c.t.Helper()
	words := strings.Fields(line)
	at := 1 + strings.Count(words[0], "rotate-ca") // after the command's name
	got, text := runInit(slices.Insert(words, at, "-dir="+c.dir)...)
	if got != code || !strings.Contains(text, want) {
		c.t.Fatalf("init %s: exit %d, want %d and %q in:\n%s", line, got, code, want, text)
	}
	return text
}

// refuses checks that a subcommand fails and changes no file.
func (c clusterDir) refuses(line, want string) {
	c.t.Helper()
	before := dirContents(c.t, c.dir)
	c.run(line, 1, want)
	if dirContents(c.t, c.dir) != before {
		c.t.Errorf("init %s failed, but changed files", line)
	}
}

func (c clusterDir) read(name string) string {
	c.t.Helper()
	text, err := os.ReadFile(filepath.Join(c.dir, name))
	if err != nil {
		c.t.Fatal(err)
	}
	return string(text)
}

func (c clusterDir) write(name, text string) {
	c.t.Helper()
	if err := os.WriteFile(filepath.Join(c.dir, name), []byte(text), 0o600); err != nil {
		c.t.Fatal(err)
	}
}

func (c clusterDir) config(agent string) *config.Config {
	c.t.Helper()
	loaded, err := config.Load(config.Options{Paths: []string{filepath.Join(c.dir, agent)}, Fragments: []string{fmt.Sprintf("data_dir = %q", c.t.TempDir())}})
	if err != nil {
		c.t.Fatal(err)
	}
	return loaded.Config
}

func (c clusterDir) targets() []string {
	c.t.Helper()
	var groups []struct{ Targets []string }
	if err := json.Unmarshal([]byte(c.read("prometheus/targets-dc1.json")), &groups); err != nil {
		c.t.Fatal(err)
	}
	return groups[0].Targets
}

// checkModes checks that only the owner can read a directory, or a file that is not known to be public.
func (c clusterDir) checkModes() {
	c.t.Helper()
	public := []string{"ca.pem", "cert.pem", "cli.pem", "cli.env", "NEXT-STEPS.txt", "prometheus.yaml", "alerts.yaml", "targets-dc1.json"}
	err := filepath.Walk(c.dir, func(path string, info fs.FileInfo, err error) error {
		if err == nil && !slices.Contains(public, info.Name()) && info.Mode().Perm()&0o077 != 0 {
			c.t.Errorf("%s has mode %s", path, info.Mode())
		}
		return err
	})
	if err != nil {
		c.t.Error(err)
	}
}

func TestInitProduction(t *testing.T) {
	c := newProductionDir(t)
	c.checkModes()
	server, client := c.config("server-2"), c.config("client-1")
	if !server.Backup.Enabled() || client.Backup.Enabled() {
		t.Error("only the servers should take backups")
	}
	for _, a := range []*config.Config{server, client} {
		if len(a.Network.Endpoints.HTTPS) != 2 || len(a.Network.Endpoints.HTTP) != 0 || a.TLS.HTTPS.VerifyIncoming || !a.TLS.InternalRPC.VerifyIncoming {
			t.Errorf("%s: listeners %+v, TLS %+v", a.Node.Name, a.Network.Endpoints, a.TLS)
		}
	}
	s, k := server.ACL.Tokens, client.ACL.Tokens
	if s.Agent == k.Agent || s.DNS == "" || s.DNS != k.DNS || s.AgentRecovery == "" || s.InitialManagement != "" {
		t.Errorf("tokens are %+v and %+v", s, k)
	}
	c.run("hosts", 0, "10.0.0.1\n10.0.0.2\n10.0.0.3\n10.0.0.11\n")
	c.run("env client-1", 0, "export CONSUL_HTTP_ADDR='https://10.0.0.11:8501'\n")
	if got := c.run("hosts -client", 0, ""); got != "10.0.0.11\n" {
		t.Errorf("clients are %q", got)
	}
}

func TestInitLeavesNothingAfterAnError(t *testing.T) {
	parent := t.TempDir()
	for flags, want := range map[string]string{
		"-production": "give -address once for each server",
		"-production -servers=1 -address=10.0.0.1 -clients=1":               "-client-address is given 0 times",
		"-production -servers=1 -address=10.0.0.1 -client-address=10.0.0.1": "given twice",
		"-production -servers=1 -address=0.0.0.0":                           "not the IP address of a host",
		"-servers=1 -address=10.0.0.1 -domain=é":                            "certificate", // fails after the CA is written
	} {
		if code, text := runInit(append(strings.Fields(flags), "-dir="+filepath.Join(parent, "c"))...); code != 1 || !strings.Contains(text, want) {
			t.Errorf("%s: exit %d: %s", flags, code, text)
		}
	}
	if left, err := os.ReadDir(parent); err != nil || len(left) > 0 {
		t.Errorf("left behind: %v %v", left, err)
	}
}

func TestInitAddAndRemove(t *testing.T) {
	c := newProductionDir(t)
	custom := strings.Replace(c.read("client-1/lictor.hcl"), `["10.0.0.1", "10.0.0.2", "10.0.0.3"]`, `["servers.example.com"]`, 1)
	c.write("client-1/lictor.hcl", custom)
	c.write("server-1/lictor.hcl", c.read("server-1/lictor.hcl")+"# mine\n")
	c.write("server-1/backup.hcl", `snapshot_agent { local_storage { path = "/mnt" } }`)
	c.refuses("add -server -address=10.0.0.3", "first run lictor init remove")
	c.refuses("add -address=10.0.0.4", "either -server or -client")
	c.refuses("add -client -address=10.0.0.4 -name=../x", "lower-case letters")
	c.refuses("add -client -address=10.0.0.4 -name=dns", "none of")
	c.refuses("add -client -address=10.0.0.4 -days=0", "-days is 0")
	c.refuses("remove 10.0.0.9", "no agent")

	key := c.read("server-3/key.pem")
	c.run("remove 10.0.0.3", 0, "server-3")
	c.refuses("add -server -address=10.0.0.3 -name=server-3", "still has a token")
	c.run("add -server -address=10.0.0.5", 0, "server-4")
	first, added := c.config("server-1"), c.config("server-4")
	servers := []string{"10.0.0.1", "10.0.0.2", "10.0.0.5"}
	if !slices.Equal(first.Join.RetryJoin, servers) || !slices.Equal(added.Join.RetryJoin, servers) {
		t.Errorf("retry_join is %v and %v", first.Join.RetryJoin, added.Join.RetryJoin)
	}
	if added.Gossip.EncryptKey != first.Gossip.EncryptKey || added.ACL.Tokens.DNS != first.ACL.Tokens.DNS || added.Backup.Local.Path != "/mnt" {
		t.Error("the new server lacks the cluster's settings")
	}
	if c.read("removed/server-3/key.pem") != key || c.read("client-1/lictor.hcl") != custom || !strings.HasSuffix(c.read("server-1/lictor.hcl"), "# mine\n") {
		t.Error("files or an operator's changes were lost")
	}
	if got := c.targets(); !slices.Equal(got, []string{"10.0.0.1:8501", "10.0.0.2:8501", "10.0.0.5:8501", "10.0.0.11:8501"}) {
		t.Errorf("targets are %v", got)
	}
	c.checkModes()
}

// A server that is added to a single server must not bootstrap a cluster of its own.
func TestInitAddWithoutProduction(t *testing.T) {
	c := newClusterDir(t, "-servers=1", "-address=10.0.0.1")
	c.refuses("remove server-1", "last server")
	c.refuses("archive prometheus", "without -production")
	c.run("add -server -address=10.0.0.2", 0, "server-2")
	if text := c.read("server-2/lictor.hcl"); strings.Contains(text, "bootstrap_expect") || !c.config("server-2").TLS.HTTPS.VerifyIncoming {
		t.Error(text)
	}
	newClusterDir(t).refuses("add -client -address=10.0.0.2", "set retry_join")
}

func TestInitArchive(t *testing.T) {
	c := newProductionDir(t)
	for name, want := range map[string]map[string]string{
		"10.0.0.1": {
			"var/backups/lictor/": "lictor:lictor 700", "etc/lictor.d/key.pem": "lictor:lictor 600",
			"etc/lictor.d/ca.pem": "root:lictor 644", "etc/lictor.d/cert.pem": "root:lictor 644",
			"etc/lictor.d/lictor.hcl": "root:lictor 640", "etc/lictor.d/tokens.hcl": "root:lictor 640", "etc/lictor.d/backup.hcl": "root:lictor 640",
		},
		"prometheus": {
			"etc/prometheus/lictor/": "root:root 755", "etc/prometheus/lictor/token": "root:prometheus 640",
			"etc/prometheus/lictor/ca.pem": "root:root 644", "etc/prometheus/lictor/targets-dc1.json": "root:root 644",
			"etc/prometheus/lictor/alerts.yaml": "root:root 644", "etc/prometheus/lictor/prometheus.yaml": "root:root 644",
		},
	} {
		got := map[string]string{}
		for r := tar.NewReader(strings.NewReader(c.run("archive "+name, 0, ""))); ; {
			h, err := r.Next()
			if err == io.EOF {
				break
			} else if err != nil {
				t.Fatal(err)
			}
			got[h.Name] = fmt.Sprintf("%s:%s %o", h.Uname, h.Gname, h.Mode)
		}
		if !maps.Equal(got, want) {
			t.Errorf("%s: got %v, want %v", name, got, want)
		}
	}
	c.write("server-1/key.pem", c.read("server-2/key.pem"))
	c.refuses("archive server-1", "lictor init renew")
}

// A secondary datacenter uses the primary's CA, and follows its rotation.
func TestInitProductionBeside(t *testing.T) {
	one := newProductionDir(t)
	two := newClusterDir(t, "-production", "-servers=1", "-address=10.1.0.1", "-dc=dc2", "-beside="+one.dir)
	two.refuses("add -server -address=10.1.0.2", "with -beside")
	two.refuses("rotate-ca trust", "give it with -secondary")
	two.run("add -server -address=10.1.0.2 -beside="+one.dir, 0, "server-2")
	if c := two.config("server-2"); c.ACL.Tokens.Replication == "" || c.Federate.Primary != "dc1" || len(c.Federate.RetryJoin) != 3 {
		t.Errorf("got %+v %+v", c.Federate, c.ACL.Tokens)
	}
	one.run("rotate-ca trust", 0, "both CAs")
	one.refuses("rotate-ca switch -force -secondary="+two.dir, "run lictor init rotate-ca trust again")
	one.run("rotate-ca trust -secondary="+two.dir, 0, "both CAs")
	if two.read("server-2/ca.pem") != one.read("ca/ca.pem")+one.read("ca-next/ca.pem") {
		t.Error("the secondary does not trust both CAs")
	}
}

func TestInitBesideChangedPrimary(t *testing.T) {
	one := newProductionDir(t)
	one.run("remove server-1", 0, "")
	one.run("rotate-ca trust", 0, "both CAs")
	two := newClusterDir(t, "-production", "-servers=1", "-address=10.1.0.1", "-dc=dc2", "-beside="+one.dir)
	if got := two.config("server-1").Federate.RetryJoin; !slices.Equal(got, []string{"10.0.0.2", "10.0.0.3"}) {
		t.Errorf("retry_join_wan is %v", got)
	}
	if two.read("server-1/ca.pem") != one.read("server-2/ca.pem") {
		t.Error("the secondary does not trust the same CAs as the primary")
	}
}

// Adding and removing servers leaves bootstrap_expect as it is, which matters when the cluster is rebuilt.
func TestInitTokensExplainsBootstrapExpect(t *testing.T) {
	const tokens, hint = "tokens -wait=0s -http-addr=127.0.0.1:0", "set bootstrap_expect = 2"
	c := newProductionDir(t)
	if text := c.run(tokens, 1, "reported a leader"); strings.Contains(text, "bootstrap_expect") {
		t.Error(text)
	}
	c.run("remove server-3", 0, "")
	c.refuses(tokens, hint)

	c = newClusterDir(t, "-production", "-servers=1", "-address=10.0.0.1")
	c.run("add -server -address=10.0.0.2", 0, "")
	c.run("add -server -address=10.0.0.3", 0, "")
	c.run("remove server-1", 0, "")
	c.refuses(tokens, hint)
}

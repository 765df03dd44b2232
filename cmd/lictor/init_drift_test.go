package main

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
)

func (c clusterDir) copy() clusterDir {
	c.t.Helper()
	other := clusterDir{c.t, c.t.TempDir()}
	if err := os.CopyFS(other.dir, os.DirFS(c.dir)); err != nil {
		c.t.Fatal(err)
	}
	return other
}

func TestInitIgnoresFormatting(t *testing.T) {
	for name, edit := range map[string]*strings.Replacer{
		"comment in a list": strings.NewReplacer(`"10.0.0.1", `, "\n\"10.0.0.1\", # \"zürich\"\n"),
		"no header":         strings.NewReplacer("# Written by lictor init -production.", ""),
		"commented out":     strings.NewReplacer("node_name", "/*\nretry_join = []\nserver = false\n*/ node_name"),
		"shared lines":      strings.NewReplacer("\nretry_join", ` "retry_join"`, "\ndomain", " domain"),
		"two lists":         strings.NewReplacer(`"10.0.0.1", `, "\"10.0.0.1\"]\nretry_join = ["),
		"CRLF":              strings.NewReplacer("\n", "\r\n"),
	} {
		c := newProductionDir(t)
		c.write("server-1/lictor.hcl", edit.Replace(c.read("server-1/lictor.hcl")))
		if text := c.run("add -server -address=10.0.0.4", 0, "server-4, client-1"); strings.Contains(text, "Warning") {
			t.Errorf("%s: %s", name, text)
		}
		for _, agent := range []string{"server-1", "server-4"} {
			got := c.config(agent)
			if strings.Join(got.Join.RetryJoin, " ") != "10.0.0.1 10.0.0.2 10.0.0.3 10.0.0.4" || len(got.Network.Endpoints.HTTPS) != 2 || !got.Backup.Enabled() {
				t.Errorf("%s: %s", name, c.read(agent+"/lictor.hcl"))
			}
		}
	}
	c := newProductionDir(t)
	c.write("client-1/lictor.hcl", c.read("client-1/lictor.hcl")+"ports {")
	c.refuses("add -server -address=10.0.0.4", "Error parsing")
}

func TestInitAddCopiesSharedSettings(t *testing.T) {
	c := newProductionDir(t)
	for _, name := range []string{"server-1", "server-2", "server-3", "client-1"} {
		c.write(name+"/site.hcl", `log_level = "debug" # `+name)
		c.write(name+"/web.json", `{"services": [{"name": "web"}]}`)
		c.write(name+"/own.keys", name)
		c.write(name+"/lictor.hcl", strings.Replace(c.read(name+"/lictor.hcl"), "= 8501", "= 9501", 1))
	}
	c.write("server-2/only.hcl", "log_json = true")
	text := c.run("add -server -address=10.0.0.4", 0, "Copied the changes to lictor.hcl (ports.https)")
	text += c.run("add -client -address=10.0.0.12", 0, "did not copy the changes to lictor.hcl (ports.https)")
	for file, want := range map[string]bool{
		"server-4/site.hcl": true, "server-4/web.json": false, "server-4/own.keys": false, "server-4/only.hcl": false, "client-2/own.keys": false,
	} {
		if _, err := os.Stat(filepath.Join(c.dir, file)); (err == nil) != want || !strings.Contains(text, filepath.Base(file)) {
			t.Errorf("%s: %v, after:\n%s", file, err, text)
		}
	}
	added := c.config("server-4")
	if added.Node.Name != "server-4" || added.ACL.Tokens.AgentRecovery == c.config("server-1").ACL.Tokens.AgentRecovery ||
		added.Network.Endpoints.HTTPS[1].Address != "10.0.0.4:9501" || !slices.Contains(c.targets(), "10.0.0.4:9501") {
		t.Error(c.read("server-4/lictor.hcl"), c.targets())
	}
	c.checkModes()
}

func TestInitAddCopiesNoIdentityOfASingleServer(t *testing.T) {
	c := newClusterDir(t, "-production", "-servers=1", "-address=10.0.0.1")
	c.write("server-1/lictor.hcl", c.read("server-1/lictor.hcl")+"log_json = true\n")
	c.write("server-1/site.hcl", `addresses { dns = "10.0.0.1" }`)
	c.run("add -server -address=10.0.0.2", 0, "did not copy "+filepath.Join(c.dir, "server-1", "site.hcl"))
	if text := c.read("server-2/lictor.hcl"); strings.Contains(text, "bootstrap_expect") || !strings.Contains(text, "log_json") {
		t.Error(text)
	}
}

func TestInitConcurrentAdds(t *testing.T) {
	c := newProductionDir(t)
	var adds sync.WaitGroup
	for i := range 4 {
		adds.Go(func() {
			if code, text := runInit("add", "-dir="+c.dir, "-client", fmt.Sprint("-address=10.0.1.", i+1)); code != 0 {
				t.Error(text)
			}
		})
	}
	adds.Wait()
	for i := range 5 {
		if !strings.Contains(c.read("tokens.json"), `"`+c.config(fmt.Sprint("client-", i+1)).ACL.Tokens.Agent+`"`) {
			t.Errorf("tokens.json lacks the token of client-%d", i+1)
		}
	}
	if got := c.targets(); len(got) != 8 {
		t.Errorf("targets are %v", got)
	}
}

func TestInitArchiveChecksFiles(t *testing.T) {
	c := newProductionDir(t)
	c.write("client-1/site.hcl", `client_addr = "127.0.0.1"`)
	c.write("client-1/envoy.json", `{"ports": {"grpc": 8502, "http": -1}, "retry_join": ["other"]}`)
	if n := strings.Count(c.run("archive client-1", 0, "Warning: ports.grpc in"), "Warning"); n != 1 {
		t.Errorf("%d warnings, want 1", n)
	}
	synctest.Test(t, func(t *testing.T) { // the fake clock is in the year 2000
		old := newProductionDir(t)
		c.write("client-1/cert.pem", old.read("client-1/cert.pem"))
		c.write("client-1/key.pem", old.read("client-1/key.pem"))
	})
	c.refuses("archive client-1", "has expired")
}

func TestInitRefusesOutdatedCopy(t *testing.T) {
	c := newRunningCluster(t, "-production")
	c.run("tokens", 0, "")
	c.lictor(1, "members", "-tls-server-name=consul.service.consul")
	old := c.copy()
	c.lictor(3, "acl", "token", "clone", "-accessor-id="+c.accessor("ui"))
	c.lictor(3, "acl", "token", "delete", "-accessor-id="+c.accessor("dns"))
	c.refuses("status -wait=0s", "The token dns does not exist")
	c.run("tokens -recreate=dns", 0, "")
	c.refuses("status -wait=0s", "NXDOMAIN")
	c.push()
	c.run("status", 0, "in use")
	const add = "add -client -address=127.0.0.2"
	for _, line := range []string{add, "remove server-1", "renew", "archive server-1", "status", "tokens -recreate=dns", "rotate-ca trust", "rotate-gossip-key"} {
		old.refuses(line, `outdated: the cluster has a token for "dns"`)
	}
	old.run("renew -force", 0, "Issued")

	old = c.copy()
	c.run("rotate-gossip-key", 0, "")
	old.refuses(add, "outdated: no member has the gossip key")
	for _, step := range []string{"trust", "switch", "finish"} {
		c.run("rotate-ca "+step+" -force", 0, "")
	}
	c.run("archive server-1", 0, "") // the host is behind, not the directory
	c.push()
	old.refuses("archive server-1", "outdated: server-1 has a certificate from a CA")

	c.run(add, 0, "")
	c.run("tokens", 0, "")
	c.refuses("rotate-gossip-key", "client-1 of dc1 is not running")
}

func TestInitTokensTellsLostFromRevoked(t *testing.T) {
	c := newRunningCluster(t, "-production")
	c.run("tokens", 0, "")
	c.lictor(3, "acl", "token", "delete", "-accessor-id="+c.accessor("ui"))
	snapshot := filepath.Join(t.TempDir(), "snapshot")
	c.lictor(2, "snapshot", "save", snapshot)
	c.run("add -client -address=127.0.0.2", 0, "")
	c.run("tokens", 1, "Created the token client-1")
	c.lictor(2, "snapshot", "restore", snapshot)
	c.refuses("tokens", "Created the token client-1") // with the same secret; ui stays revoked
	c.lictor(3, "acl", "token", "delete", "-accessor-id="+c.accessor("client-1"))
	c.refuses("tokens", "-recreate=client-1 -recreate=ui")
	c.lictor(3, "acl", "policy", "delete", "-name=lictor-init-serial-dc1")
	c.refuses("tokens", "-recreate=client-1 -recreate=ui")
}

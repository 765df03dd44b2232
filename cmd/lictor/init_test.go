package main

import (
	"bytes"
	"context"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"lictor/agent/config"
	"lictor/cmd/lictor/cli"
	"lictor/internal/foundation/tlsconfig"
)

// init writes a loadable, secure configuration with matching certificates. Only the owner can read its secrets.
func TestInit(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "c")
	run := func(args ...string) (int, string) { return runInit(append(args, "-dir="+dir)...) }
	if code, text := run("-servers=3", "-clients=1", "-address=10.0.0.1", "-address=10.0.0.2", "-address=10.0.0.3", "-config-dir="+dir+"/server-2"); code != 0 {
		t.Fatal(text)
	}
	before := dirContents(t, dir)
	if code, text := run(); code != 1 || !strings.Contains(text, "already exists") {
		t.Errorf("again: %d %s", code, text)
	}
	if dirContents(t, dir) != before {
		t.Error("files were written over")
	}
	err := filepath.WalkDir(dir, func(path string, e fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		info, err := e.Info()
		if secret := strings.Contains(path, "key.pem") || strings.HasSuffix(path, ".hcl") || e.IsDir(); secret && info.Mode().Perm()&0o077 != 0 {
			t.Errorf("%s has mode %s", path, info.Mode())
		}
		return err
	})
	if err != nil {
		t.Error(err)
	}
	recoveryTokens := map[string]bool{"": true}
	for _, name := range []string{"server-2", "client-1"} {
		loaded, err := config.Load(config.Options{Paths: []string{filepath.Join(dir, name, "lictor.hcl")}})
		if err != nil {
			t.Errorf("%s: %v", name, err)
			continue
		}
		c := loaded.Config
		if c.Server.Server != (name == "server-2") || len(c.Network.Endpoints.HTTP) != 0 || len(c.Network.Endpoints.HTTPS) != 1 || !c.TLS.InternalRPC.VerifyIncoming ||
			!c.TLS.InternalRPC.VerifyOutgoing || !c.TLS.InternalRPC.VerifyName || !c.TLS.HTTPS.VerifyIncoming || c.ACL.DefaultPolicy != "deny" || !c.ACL.Enabled ||
			!c.Gossip.VerifyIncoming || !c.Gossip.VerifyOutgoing || c.Gossip.EncryptKey == "" || len(c.Join.RetryJoin) != 3 {
			t.Errorf("%s is not secure", name)
		}
		if recoveryTokens[c.ACL.Tokens.AgentRecovery] {
			t.Errorf("%s has no recovery token of its own", name)
		}
		recoveryTokens[c.ACL.Tokens.AgentRecovery] = true
		if name == "server-2" {
			s := tlsconfig.Settings{CAFile: c.TLS.HTTPS.CAFile, CertFile: c.TLS.HTTPS.CertFile, KeyFile: c.TLS.HTTPS.KeyFile}
			if _, err := tlsconfig.Open(tlsconfig.Config{Protocols: [3]tlsconfig.Settings{s, s, s}, Datacenter: "dc1", Domain: "consul"}); err != nil {
				t.Error(err)
			}
		}
	}
}

// runInit runs init and returns its exit code and output.
func runInit(args ...string) (int, string) {
	var out bytes.Buffer
	c := &cli.Console{In: strings.NewReader(""), Out: &out, Err: &out, Getenv: func(string) string { return "" }}
	code := run(context.Background(), c, append([]string{"init"}, args...))
	return code, out.String()
}

// A secondary datacenter shares the primary's CA and gossip key, joins it over the WAN and replicates its tokens.
func TestInitBeside(t *testing.T) {
	dir := t.TempDir()
	one, two, guessed := filepath.Join(dir, "one"), filepath.Join(dir, "two"), filepath.Join(dir, "guessed")
	for _, c := range []struct {
		args []string
		code int
		text string
	}{
		{[]string{"-dir=" + two, "-beside=" + one, "-dc=dc2"}, 1, "one"},
		{[]string{"-dir=" + guessed}, 0, "a CA"},
		{[]string{"-dir=" + two, "-beside=" + guessed, "-dc=dc2"}, 1, "set retry_join"},
		{[]string{"-dir=" + one, "-address=10.0.0.1", "-servers=1", "-domain=example.org"}, 0, "a CA"},
		{[]string{"-dir=" + two, "-beside=" + one}, 1, "choose a different name"},
		{[]string{"-dir=" + two, "-beside=" + one, "-dc=dc2", "-clients=1"}, 0, "files for 3 servers and 1 clients"},
		{[]string{"-dir=" + guessed + "3", "-beside=" + two, "-dc=dc3"}, 1, "use the directory of the primary, dc1"},
	} {
		if code, text := runInit(c.args...); code != c.code || !strings.Contains(text, c.text) {
			t.Fatalf("%q: %d %s", c.args, code, text)
		}
	}
	read := func(dir, agent string) *config.Config {
		loaded, err := config.Load(config.Options{Paths: []string{filepath.Join(dir, agent, "lictor.hcl")}})
		if err != nil {
			t.Fatal(err)
		}
		return loaded.Config
	}
	first, server, client := read(one, "server-1"), read(two, "server-1"), read(two, "client-1")
	if server.Gossip.EncryptKey != first.Gossip.EncryptKey || server.DNS.Domain != first.DNS.Domain || !slices.Equal(server.Federate.RetryJoin, []string{"10.0.0.1"}) ||
		!server.ACL.TokenReplication || server.Federate.Primary != "dc1" || client.Federate.Primary != "dc1" || client.Federate.RetryJoin != nil {
		t.Errorf("got %+v %+v", server.Federate, client.Federate)
	}
	if _, err := os.Stat(filepath.Join(two, "ca")); err == nil {
		t.Error("the CA key was copied")
	}
	if err := os.Remove(filepath.Join(one, "ca", "ca-key.pem")); err != nil {
		t.Fatal(err)
	}
	if code, text := runInit("-dir="+filepath.Join(dir, "three"), "-beside="+one, "-dc=dc3"); code != 1 || !strings.Contains(text, "ca-key.pem") {
		t.Errorf("without the CA key: %d %s", code, text)
	}
}

// dirContents returns the paths and contents of all files under dir.
func dirContents(t *testing.T, dir string) string {
	t.Helper()
	var all strings.Builder
	err := filepath.WalkDir(dir, func(path string, e fs.DirEntry, err error) error {
		if err != nil || e.IsDir() {
			return err
		}
		text, err := os.ReadFile(path)
		all.WriteString(path + "\n" + string(text))
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return all.String()
}

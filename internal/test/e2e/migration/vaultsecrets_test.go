//go:build e2e

package migration

import (
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"lictor/internal/test/kit/proccluster"
)

// rejectedSecret is a credential in CA configurations that are refused.
const rejectedSecret = "migration-test-rejected-secret"

// A leakSearch runs everything that could show Vault's credentials, and fails the test if something does.
type leakSearch struct{ c *cluster }

func (s leakSearch) scan(source, text string) {
	s.c.Helper()
	for _, secret := range []string{vaultToken, rejectedSecret} {
		if i := strings.Index(text, secret); i >= 0 {
			s.c.Errorf("%s shows a credential: %q", source, text[max(0, i-200):i+len(secret)])
		}
	}
}

// run runs a Lictor command that must succeed.
func (s leakSearch) run(args ...string) {
	s.c.Helper()
	s.scan(strings.Join(args, " "), s.c.run(s.c.lictor, args...))
}

// readCAConfig reads the configuration through an agent. With servers of the other product, that uses Consul's RPC protocol.
func (s leakSearch) readCAConfig(a *agent) {
	a.await("GET", "/v1/connect/ca/configuration", "", `"Provider":"vault"`)
	s.scan("the CA configuration on "+a.Name, a.must("GET", "/v1/connect/ca/configuration", ""))
}

// recordEverything makes a Lictor server write the most detailed log and an audit log.
func recordEverything(server *agent) {
	sink := object{"type": "file", "format": "json", "path": server.c.path("audit/audit.json"), "delivery_guarantee": "best-effort", "rotate_duration": "24h"}
	server.c.check(os.Mkdir(server.c.path("audit"), 0o700))
	server.Settings["log_level"], server.Settings["audit"] = "trace", object{"enabled": true, "sink": object{"all": sink}}
}

// searchServer exercises a server that records everything. The function that it returns waits for a debug bundle and searches the files.
func (s leakSearch) searchServer(server *agent, vault *vaultServer) (finish func()) {
	c, address := s.c, "-http-addr="+server.Addr("http")
	debug := proccluster.StartProcess(c, "debug", c.command(c.lictor, "debug", address, "-duration=10s", "-interval=5s", "-archive=false", "-output=bundle"))

	server.must("PUT", "/v1/connect/ca/configuration", server.must("GET", "/v1/connect/ca/configuration", "")) // keeps the token
	for _, login := range []string{
		`"Token": "SECRET"`,
		`"Token": ["SECRET"]`,
		`"AuthMethod": {"Type": "approle", "Params": {"role_id": "SECRET", "secret_id": "SECRET"}}`,
		`"AuthMethod": {"Type": "aws", "Params": {"secret_key": "SECRET"}}`,
	} {
		body := `{"Provider": "vault", "Config": {"Address": "` + vault.address + `", "RootPKIPath": "root", "IntermediatePKIPath": "intermediate", ` +
			strings.ReplaceAll(login, "SECRET", rejectedSecret) + `}}`
		response := server.request("PUT", "connect/ca/configuration", body)
		if response.Status < 400 {
			c.Errorf("%s: status %d", login, response.Status)
		}
		s.scan("the response to "+login, response.Body)
	}
	for _, path := range []string{"agent/self", "agent/metrics", "connect/ca/configuration", "connect/ca/roots"} {
		s.scan(path, server.must("GET", "/v1/"+path, ""))
	}
	s.run("connect", "ca", "get-config", address)
	s.run("validate", server.configFile())
	s.run("snapshot", "save", address, "lictor.snap")
	s.run("snapshot", "inspect", "-kvdetails", "lictor.snap")
	s.run("snapshot", "inspect", "lictor-cutover/final.snap")

	return func() {
		if code, err := debug.Wait(proccluster.Timeout); code != 0 || err != nil {
			c.Errorf("debug: exit code %d, %v", code, err)
		}
		for _, name := range []string{"bundle", "audit", server.Name + ".log", "lictor-cutover/progress.json"} {
			s.searchFiles(name)
		}
	}
}

func (s leakSearch) searchFiles(name string) {
	size := 0
	s.c.check(filepath.WalkDir(s.c.path(name), func(path string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() {
			return err
		}
		content, err := os.ReadFile(path)
		size += len(content)
		s.scan(path, string(content))
		return err
	}))
	if size == 0 {
		s.c.Errorf("%s is empty", name)
	}
}

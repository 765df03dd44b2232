//go:build e2e && linux

package systemd

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"lictor/internal/test/kit/proccluster"
)

// siteConfig is for every agent. An emulated agent can pause for many seconds, which must not count as a failure.
const siteConfig = `
gossip_lan { probe_interval = "10s" probe_timeout = "5s" suspicion_mult = 60 }
enable_script_checks = true
`

// A cluster is an enrolled cluster with one server.
type cluster struct {
	server      *proccluster.API
	tls         *tls.Config
	clientToken string // the join token
}

// openCluster returns the cluster for the files that `lictor cluster create` wrote.
func openCluster(t *testing.T, serverAddr string, read func(name string) string) cluster {
	c := cluster{tls: &tls.Config{RootCAs: x509.NewCertPool()}, clientToken: read("client.token")}
	if !c.tls.RootCAs.AppendCertsFromPEM([]byte(read("ca.pem"))) {
		t.Fatal("ca.pem has no certificate")
	}
	c.server = proccluster.NewAPI("https://"+serverAddr+":8501", c.tls).WithToken(strings.TrimSpace(read("management.token")))
	return c
}

// startServer creates a cluster outside the guest.
func startServer(t *testing.T) cluster {
	dir := t.TempDir()
	proccluster.Must(t, os.WriteFile(filepath.Join(dir, "site.hcl"), []byte(siteConfig), 0o600))
	// An enrolled server writes to /run/lictor and /var/backups/lictor, so it gets its own.
	server := proccluster.StartProcess(t, "server", proccluster.Command{Path: "unshare", Dir: dir, Args: []string{"--mount", "sh", "-ec", `
		mount -t tmpfs run /run
		mount -t tmpfs backups /var/backups
		"$0" cluster create -config-dir=. -data-dir=data -output-dir=admin -node=server -bind=` + hostAddr + `
		exec "$0" agent -config-dir=.`, proccluster.Binary()}})
	proccluster.Must(t, server.WaitListening(hostAddr+":8501"))
	c := openCluster(t, hostAddr, func(name string) string { return readFile(t, filepath.Join(dir, "admin", name)) })
	proccluster.Eventually(t, "the server accepts a write", func() error { return c.server.Put("probe", "") })
	return c
}

// guestAPI returns a client of the guest's agent.
func (c cluster) guestAPI() *proccluster.API {
	return proccluster.NewAPI("https://"+guestAddr+":8501", c.tls).WithToken(c.server.Token)
}

// check returns a condition that holds when the catalog has a check of the guest with this status, and with this text in its output.
func (c cluster) check(id, status, output string) func() error {
	return func() error {
		var checks []struct{ CheckID, Status, Output string }
		if err := c.server.Call("GET", "/v1/health/node/"+guestName, nil, &checks); err != nil {
			return err
		}
		for _, check := range checks {
			if check.CheckID == id && check.Status == status && strings.Contains(check.Output, output) {
				return nil
			}
		}
		return fmt.Errorf("the guest has the checks %+v", checks)
	}
}

// createSession creates a session on the guest's node, and returns its ID.
func (c cluster) createSession(t *testing.T) string {
	t.Helper()
	var session struct{ ID string }
	proccluster.Must(t, c.server.Call("PUT", "/v1/session/create", map[string]string{"Node": guestName}, &session))
	return session.ID
}

func (c cluster) hasSession(t *testing.T, id string) bool {
	t.Helper()
	var sessions []struct{ ID string }
	proccluster.Must(t, c.server.Call("GET", "/v1/session/info/"+id, nil, &sessions))
	return len(sessions) > 0
}

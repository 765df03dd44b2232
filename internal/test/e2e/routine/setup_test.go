//go:build e2e && linux

package routine

import (
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"lictor/internal/test/kit/proccluster"
)

// startCluster starts three servers and two client agents from the files of lictor init -production.
func startCluster(t *testing.T, acls aclMode) *cluster {
	c := &cluster{t: t, acls: acls, dir: t.TempDir(), created: map[role]int{}}
	args := []string{"init", "-production"}
	for range 3 {
		args = append(args, "-address="+c.newAgent(server).addr)
	}
	for range 2 {
		args = append(args, "-client-address="+c.newAgent(client).addr)
	}
	c.admin(args...)
	c.caFile = filepath.Join(c.dir, "lictor-cluster/cli/ca.pem")
	for _, a := range c.agents() {
		c.install(a)
	}
	if acls {
		c.admin("init", "tokens")
		c.token = strings.TrimSpace(c.read(filepath.Join(c.dir, "lictor-cluster/management.token")))
	}
	for _, a := range c.agents() {
		c.connect(a)
	}
	c.awaitHealthy()
	return c
}

// add starts an agent on a new host, as docs/operations/servers.md describes.
func (c *cluster) add(r role) {
	a := c.newAgent(r)
	c.admin("init", "add", "-"+string(r), "-address="+a.addr)
	c.admin("init", "tokens")
	c.install(a)
	c.connect(a)
	c.awaitHealthy()
}

// remove makes an agent leave, and deletes its token.
func (c *cluster) remove(a *agent) {
	c.run(a.CLI("leave"))
	_, err := a.Wait(proccluster.Timeout)
	proccluster.Must(c.t, err)
	removed := func(other *agent) bool { return other == a }
	c.servers, c.clients = slices.DeleteFunc(c.servers, removed), slices.DeleteFunc(c.clients, removed)
	c.admin("init", "remove", a.addr)
	c.admin("init", "tokens")
	c.awaitHealthy()
}

// install copies an agent's files and starts it. It changes only the paths and the address that the agents cannot share.
func (c *cluster) install(a *agent) {
	relocate := strings.NewReplacer(
		"/etc/lictor.d", a.configDir,
		"/var/lib/lictor", filepath.Join(a.WorkDir, "data"),
		"/var/backups/lictor", filepath.Join(c.dir, "backups"),
		`client_addr = "127.0.0.1 `, `client_addr = "`)
	files, err := filepath.Glob(filepath.Join(c.dir, "lictor-cluster", a.Name, "*"))
	proccluster.Must(c.t, err)
	for _, file := range files {
		c.write(filepath.Join(a.configDir, filepath.Base(file)), relocate.Replace(c.read(file)))
	}
	if !c.acls {
		c.write(filepath.Join(a.configDir, "tokens.hcl"), "acl { enabled = false }") // overrides lictor.hcl
	}
	proccluster.Must(c.t, a.Start())
}

// admin runs lictor beside the cluster directory.
func (c *cluster) admin(args ...string) {
	c.t.Helper()
	c.run(proccluster.Command{Path: proccluster.Binary(), Args: args, Dir: c.dir})
}

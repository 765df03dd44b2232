//go:build e2e && linux

package routine

import (
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"lictor/internal/test/kit/proccluster"
)

// certificateLifetime makes every agent renew its certificate several times during a test.
const certificateLifetime = time.Minute

// startCluster starts three servers and two client agents.
func startCluster(t *testing.T, acls aclMode) *cluster {
	c := &cluster{t: t, acls: acls, dir: t.TempDir(), created: map[role]int{}}
	if !acls {
		c.startFromDirectory()
		return c
	}
	first := c.newAgent(server)
	c.enroll(first, "create", "-cert-lifetime="+certificateLifetime.String())
	c.token = strings.TrimSpace(c.read(filepath.Join(c.dir, "management.token")))
	c.connect(first)
	c.add(server, server, client, client)
	return c
}

// add starts an agent on a new host for each role, as docs/operations/servers.md describes.
func (c *cluster) add(roles ...role) (added []*agent) {
	for _, r := range roles {
		a := c.newAgent(r)
		c.enroll(a, "join", "-token-file="+c.joinTokenFile(r), c.servers[0].addr)
		added = append(added, a)
	}
	for _, a := range added {
		c.connect(a)
	}
	c.awaitHealthy()
	return added
}

func (c *cluster) joinTokenFile(r role) string { return filepath.Join(c.dir, string(r)+".token") }

// enroll runs lictor cluster create or join for a host, and starts its agent.
func (c *cluster) enroll(a *agent, command string, args ...string) {
	c.t.Helper()
	c.relocate(a)
	host := []string{"-config-dir=" + a.configDir, "-data-dir=" + a.dataDir(), "-node=" + a.Name, "-bind=" + a.addr, "-no-start"}
	c.admin(slices.Concat([]string{"cluster", command}, host, args)...)
	proccluster.Must(c.t, a.Start())
}

// relocate overrides the paths and the address that agents on one machine cannot share.
func (c *cluster) relocate(a *agent) {
	settings := fmt.Sprintf("client_addr = %q\nenrollment { public_dir = %q }\n", a.addr, a.publicDir)
	if slices.Contains(c.servers, a) {
		settings += fmt.Sprintf("snapshot_agent { local_storage { path = %q } }\n", filepath.Join(c.dir, "backups"))
	}
	c.write(filepath.Join(a.configDir, "host.hcl"), settings)
}

// remove makes an agent leave, and removes its host from the cluster.
func (c *cluster) remove(a *agent) {
	c.run(a.CLI("leave"))
	_, err := a.Wait(proccluster.Timeout)
	proccluster.Must(c.t, err)
	c.drop(a)
	c.run(c.servers[0].CLI("cluster", "remove", a.Name))
	c.awaitHealthy()
}

// drop takes an agent out of the lists that operations work through.
func (c *cluster) drop(a *agent) {
	same := func(other *agent) bool { return other == a }
	c.servers, c.clients = slices.DeleteFunc(c.servers, same), slices.DeleteFunc(c.clients, same)
}

// admin runs lictor in the operator's directory.
func (c *cluster) admin(args ...string) {
	c.t.Helper()
	c.run(proccluster.Command{Path: proccluster.Binary(), Args: args, Dir: c.dir})
}

// startFromDirectory starts a cluster without ACLs. Enrollment requires them, so it uses the files of lictor init -production.
func (c *cluster) startFromDirectory() {
	args := []string{"init", "-production"}
	for range 3 {
		args = append(args, "-address="+c.newAgent(server).addr)
	}
	for range 2 {
		args = append(args, "-client-address="+c.newAgent(client).addr)
	}
	c.admin(args...)
	for _, a := range c.agents() {
		c.install(a)
	}
	for _, a := range c.agents() {
		c.connect(a)
	}
	c.awaitHealthy()
}

// install copies an agent's files from the cluster directory, disables ACLs and starts the agent.
func (c *cluster) install(a *agent) {
	relocate := strings.NewReplacer(
		"/etc/lictor.d", a.configDir,
		"/var/lib/lictor", a.dataDir(),
		"/var/backups/lictor", filepath.Join(c.dir, "backups"),
		`client_addr = "127.0.0.1 `, `client_addr = "`)
	files, err := filepath.Glob(filepath.Join(c.dir, "lictor-cluster", a.Name, "*"))
	proccluster.Must(c.t, err)
	for _, file := range files {
		c.write(filepath.Join(a.configDir, filepath.Base(file)), relocate.Replace(c.read(file)))
	}
	c.write(filepath.Join(a.configDir, "tokens.hcl"), "acl { enabled = false }") // overrides lictor.hcl
	a.caFile = filepath.Join(a.configDir, "ca.pem")
	a.Env = proccluster.Environ("CONSUL_CACERT=" + a.caFile)
	proccluster.Must(c.t, a.Start())
}

//go:build e2e

package upgrade

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	versions "lictor/internal/foundation/release"
	"lictor/internal/test/kit/proccluster"
)

// The upgrade and the rollback each happen in the middle of a CA rotation, which the other binary continues.
func TestReleaseInEnrolledCluster(t *testing.T) {
	t.Parallel()
	c := startEnrolledCluster(t, previousBinary)
	c.join("server-2", "server", previousBinary)
	c.join("server-3", "server", previousBinary)
	c.join("old-client", "client", previousBinary)
	c.join("new-client", "client", proccluster.Binary())
	server := c.agents[0]
	c.write("before")
	server.run("cluster", "rotate-ca", "trust")

	c.replaceAll(proccluster.Binary())
	c.join("late-client", "client", previousBinary)
	c.write("during")
	server.run("cluster", "rotate-gossip-key")
	server.run("cluster", "rotate-ca", "switch")

	c.replaceAll(previousBinary)
	server.run("cluster", "rotate-ca", "finish")
	c.join("last-client", "client", previousBinary)
}

func TestReleasedClientJoinsEnrolledCluster(t *testing.T) {
	t.Parallel()
	c := startEnrolledCluster(t, proccluster.Binary())
	c.write("before")
	c.join("client", "client", previousBinary)
	for _, step := range []string{"trust", "switch", "finish"} {
		c.agents[0].run("cluster", "rotate-ca", step)
	}
	c.datasets[0].verify(c.agents[1])
}

// An enrolledCluster is a datacenter from lictor cluster create. Its agents also serve plain HTTP.
type enrolledCluster struct {
	t        *testing.T
	dir      string   // has the token files
	agents   []*agent // the first is a server
	datasets []dataset
	env      []string // of the hosts that join, or nil
}

func startEnrolledCluster(t *testing.T, binary string) *enrolledCluster {
	c := &enrolledCluster{t: t, dir: t.TempDir()}
	a := c.enroll("server-1", binary, "create", "-output-dir="+c.dir)
	a.start(a.Path)
	token, err := os.ReadFile(filepath.Join(c.dir, "management.token"))
	proccluster.Must(t, err)
	a.ensureRootToken(strings.TrimSpace(string(token)))
	a.waitReady()
	a.waitFor("/v1/operator/cluster", `"HTTPSPort"`) // its first renewal completes the founding server's row
	c.agents = []*agent{a}
	return c
}

// enroll prepares a host with lictor cluster create or join. Its Path is a symbolic link to binary.
func (c *enrolledCluster) enroll(name, binary, command string, args ...string) *agent {
	a := newAgent(c.t, c.t.TempDir(), name, object{"enrollment": object{"public_dir": c.t.TempDir()}, "performance": object{"raft_multiplier": 2}})
	a.Env = c.env
	delete(a.Settings, "acl")
	delete(a.Settings, "encrypt")
	if strings.HasPrefix(name, "server") {
		a.Set(object{"snapshot_agent": object{"local_storage": object{"path": c.t.TempDir()}}, "autopilot": object{"server_stabilization_time": "1s"}})
	}
	a.Path, a.Flags = filepath.Join(a.WorkDir, "lictor"), []string{"-config-file=" + filepath.Join(a.WorkDir, "0-enrollment.hcl")}
	proccluster.Must(c.t, errors.Join(a.ReservePorts("https"), a.WriteConfig(), os.Symlink(binary, a.Path)))
	a.run(slices.Concat([]string{"cluster", command, "-no-start", "-config-dir=" + a.WorkDir}, args)...)
	return a
}

func (c *enrolledCluster) enrollWithToken(name, role, binary string) *agent {
	return c.enroll(name, binary, "join", "-token-file="+filepath.Join(c.dir, role+".token"), c.agents[0].Addr("server"))
}

func (c *enrolledCluster) join(name, role, binary string) {
	a := c.enrollWithToken(name, role, binary)
	a.start(a.Path)
	a.waitReady()
	if role == "server" {
		c.agents[0].waitForVoters(len(c.agents) + 1)
	}
	c.agents = append(c.agents, a)
}

// write adds a dataset, a join token and a removed host.
func (c *enrolledCluster) write(d dataset) {
	server := c.agents[0]
	d.write(server)
	c.datasets = append(c.datasets, d)
	server.run("cluster", "token", "create", "-role=client", "-max-uses=3", "-ttl=1h", "-ip-address=192.0.2.9", d.expand("-description=@"))
	server.run("cluster", "remove", c.enrollWithToken(d.expand("@-removed"), "client", server.Path).Name)
}

// replaceAll restarts each agent in place with another binary. The leader opens a Raft snapshot of the previous binary.
func (c *enrolledCluster) replaceAll(binary string) {
	want := c.enrollmentTables()
	for _, a := range c.agents {
		c.replace(a, binary)
	}
	proccluster.Must(c.t, compare(c.enrollmentTables(), want))
}

// replace restarts one agent in place with another binary.
func (c *enrolledCluster) replace(a *agent, binary string) {
	proccluster.Must(c.t, errors.Join(os.Remove(a.Path), os.Symlink(binary, a.Path)))
	a.run("restart")
	version := versions.Current
	if binary == previousBinary {
		version = proccluster.Previous().Version
	}
	a.waitFor("/v1/agent/self", `"lictor":"`+version)
	for _, other := range c.agents {
		other.waitReady()
	}
	for _, d := range c.datasets {
		d.verify(a)
	}
}

// enrollmentTables returns the rows of enrollment, without the fields that a renewal changes.
func (c *enrolledCluster) enrollmentTables() tables {
	all, selected := decodeSnapshot(c.t, []byte(c.agents[0].must("GET /v1/snapshot", ""))), tables{}
	for _, name := range []string{"enrollment", "enrollment-hosts", "enrollment-tokens", "enrollment-removals", "required-releases"} {
		if selected[name] = all[name]; len(all[name]) == 0 {
			c.t.Fatalf("table %s is empty", name)
		}
	}
	return selected.withoutRenewals()
}

package testcluster

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"lictor/agent"
	"lictor/agent/enroll"
	"lictor/internal/enrollment"
)

// certLifetime is the certificate lifetime of an enrolledCluster.
const certLifetime = 3 * time.Minute

// An enrolledCluster is a Cluster whose agents use enrollment.
type enrolledCluster struct {
	*Cluster
	Founding *enrollment.Founding
}

// FederateEnrolled is FederateWith for one enrolled datacenter with three servers and a client agent. Add enrolls further agents.
func FederateEnrolled(t *testing.T, managementToken string, hcl func(name string) []string, scenario func(f *Federation)) {
	t.Helper()
	Run(t, 0, 0, "", func(plain *Cluster) {
		c := &enrolledCluster{Cluster: plain}
		founding, err := enrollment.NewFounding(c.newAuthority(), "dc1-s1")
		c.check(err)
		founding.ManagementToken = managementToken
		c.Founding, c.site = founding, 1
		c.prepare = func(n *Node) {
			n.hcl = append(n.hcl, c.enrollmentConfig(n.Name), c.joinConfig(n, c.all[0].Addr))
			if n.Name == founding.Node {
				c.check(c.host(n).Found(founding))
			}
		}
		for i, name := range []string{"dc1-s1", "dc1-s2", "dc1-s3", "dc1-c1"} {
			c.Add(name, i < 3, hcl(name)...)
		}
		c.Eventually("all servers vote", func() bool { return len(c.Voters()) == 3 })
		scenario(&Federation{TB: c.TB, Net: c.Net, All: []*Cluster{plain}})
		c.Net.HealAll()
		c.WaitStable()
		c.checkReplicas()
	})
}

func (c *enrolledCluster) newAuthority() *enrollment.Authority {
	authority, err := enrollment.NewAuthority(enrollment.Settings{Datacenter: "dc1", Domain: "consul", Lifetime: certLifetime})
	c.check(err)
	return authority
}

// joinConfig writes an agent's join token to a file, and returns the HCL that uses it.
func (c *enrolledCluster) joinConfig(n *Node, address string) string {
	token, file := c.Founding.ClientToken, filepath.Join(c.dir, n.Name+".token")
	if n.Server {
		token = c.Founding.ServerToken
	}
	c.check(os.WriteFile(file, []byte(token), 0o600))
	return fmt.Sprintf("enrollment { server_addresses = [%q] token_file = %q }", address, file)
}

func (c *enrolledCluster) check(err error) {
	c.Helper()
	if err != nil {
		c.Fatal(err)
	}
}

func (c *enrolledCluster) enrollmentConfig(name string) string {
	return fmt.Sprintf(`enrollment { enabled = true public_dir = %q } ports { https = -1 } snapshot_agent { local_storage { path = "" } }`,
		filepath.Join(c.dir, name+".public"))
}

// host opens an agent's enrollment files, as the CLI does.
func (c *enrolledCluster) host(n *Node) *enroll.Host {
	c.Helper()
	loaded, err := n.load()
	c.check(err)
	h, err := agent.OpenEnrollment(loaded.Config, c.Net.Host(n.Addr))
	c.check(err)
	return h
}

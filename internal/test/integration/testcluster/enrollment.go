package testcluster

import (
	"encoding/json"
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

// FederateEnrolled is FederateWith for enrolled datacenters with three servers and a client agent each. Add enrolls further agents.
func FederateEnrolled(t *testing.T, datacenters int, managementToken string, hcl func(name string) []string, scenario func(f *Federation)) {
	t.Helper()
	federateEnrolled(t, datacenters, 3, managementToken, hcl, func(f *enrolledFederation) { scenario(f.Federation) })
}

// An enrolledFederation is a Federation whose agents use enrollment. dc1 is its first primary.
type enrolledFederation struct {
	*Federation
	enrolled []*enrolledCluster // as in All
	dir      string
	hcl      func(name string) []string
}

func federateEnrolled(t *testing.T, datacenters, servers int, managementToken string, hcl func(string) []string, scenario func(*enrolledFederation)) {
	t.Helper()
	inFederation(t, func(plain *Federation, dir string) {
		f := &enrolledFederation{Federation: plain, dir: dir, hcl: hcl}
		for i := range datacenters {
			name, c := fmt.Sprintf("dc%d", i+1), f.newCluster()
			f.start(c, name, servers, func(n *Node) {
				source := &enrollment.Cluster{Authority: *c.newAuthority()}
				if i > 0 {
					source = c.redeem(n, f.enrolled[0].datacenterToken(name), f.All[0].all[0].Addr)
				}
				c.newFounding(n, source)
				if i == 0 {
					c.Founding.ManagementToken = managementToken
				}
				c.check(c.host(n).Found(c.Founding))
			})
			c.Add(name+"-c1", false, hcl(name+"-c1")...)
		}
		f.WaitStable()
		scenario(f)
	})
}

// newCluster adds a datacenter without agents, at new addresses.
func (f *enrolledFederation) newCluster() *enrolledCluster {
	site := len(f.All) + 1
	c := &enrolledCluster{Cluster: &Cluster{TB: f.TB, Net: f.Net, dir: filepath.Join(f.dir, fmt.Sprint(site)), site: site}}
	c.check(os.Mkdir(c.dir, 0o700))
	f.All, f.enrolled = append(f.All, c.Cluster), append(f.enrolled, c)
	return c
}

// start starts a datacenter's servers. found prepares the first, and sets c.Founding.
func (f *enrolledFederation) start(c *enrolledCluster, name string, servers int, found func(*Node)) {
	c.extra = fmt.Sprintf("datacenter = %q", name)
	c.prepare = func(n *Node) {
		if n.hcl = append(n.hcl, c.enrollmentConfig(n.Name)); n == c.all[0] {
			found(n)
		}
		n.hcl = append(n.hcl, c.joinConfig(n, c.all[0].Addr))
	}
	for i := range servers {
		server := fmt.Sprintf("%s-s%d", name, i+1)
		c.Add(server, true, f.hcl(server)...)
	}
	c.Eventually("all servers vote", func() bool { return len(c.Voters()) == servers })
}

func (c *enrolledCluster) newFounding(n *Node, source *enrollment.Cluster) {
	f, err := enrollment.NewFounding(&source.Authority, n.Name)
	c.check(err)
	c.Founding, f.Federation = f, source.Federation
}

// datacenterToken creates the join token of a secondary datacenter.
func (c *enrolledCluster) datacenterToken(name string) string {
	c.Helper()
	var created enrollment.CreatedToken
	r := c.Leader().Request("PUT", "/v1/operator/cluster/token", fmt.Sprintf(`{"Role": "datacenter", "Datacenter": %q}`, name))
	if json.Unmarshal([]byte(r.Body), &created) != nil {
		c.Fatalf("create a token for %s: %d %s", name, r.Status, r.Body)
	}
	return created.Token
}

// redeem spends a datacenter's join token from the data directory of n.
func (c *enrolledCluster) redeem(n *Node, token, primary string) *enrollment.Cluster {
	c.Helper()
	t, err := enrollment.ParseJoinToken(token)
	c.check(err)
	source, err := c.host(n).JoinFederation(c.Context(), t, []string{primary}, nil)
	c.check(err)
	return source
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

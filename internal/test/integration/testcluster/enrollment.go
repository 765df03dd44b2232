package testcluster

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"lictor/agent"
	"lictor/agent/enroll"
	"lictor/internal/enrollment"
)

// CertLifetime is the certificate lifetime of an EnrolledCluster.
const CertLifetime = 3 * time.Minute

// An EnrolledCluster is a Cluster whose agents use enrollment, and no retry_join. Their default token is the management token.
type EnrolledCluster struct {
	*Cluster
	Founding *enrollment.Founding
}

// RunEnrolled is Run for a cluster that s1 creates, and that the other agents join from their configuration.
func RunEnrolled(t *testing.T, servers, clients int, extra string, scenario func(c *EnrolledCluster)) {
	t.Helper()
	Run(t, 0, 0, extra, func(plain *Cluster) {
		c := &EnrolledCluster{Cluster: plain}
		authority, err := enrollment.NewAuthority(enrollment.Settings{Datacenter: "dc1", Domain: "consul", Lifetime: CertLifetime})
		c.check(err)
		c.found(c.newEnrolled("s1", true), authority, nil)
		for i := 2; i <= servers; i++ {
			c.joining(fmt.Sprintf("s%d", i), true).Start()
		}
		for i := 1; i <= clients; i++ {
			c.joining(fmt.Sprintf("c%d", i), false).Start()
		}
		c.WaitStable()
		c.Eventually("all servers vote", func() bool { return len(c.Voters()) == servers })
		scenario(c)
		c.Net.HealAll()
		c.WaitStable()
		c.checkReplicas()
	})
}

func (c *EnrolledCluster) check(err error) {
	c.Helper()
	if err != nil {
		c.Fatal(err)
	}
}

// newEnrolled adds an agent with an enrollment block, without starting it.
func (c *EnrolledCluster) newEnrolled(name string, server bool) *Node {
	n := c.newNode(name, server, c.enrollmentConfig(name))
	n.RetryJoin = []string{}
	return n
}

func (c *EnrolledCluster) enrollmentConfig(name string) string {
	return fmt.Sprintf(`enrollment { enabled = true public_dir = %q } ports { https = -1 } snapshot_agent { local_storage { path = "" } }`,
		filepath.Join(c.dir, name+".public"))
}

func (c *EnrolledCluster) defaultToken() string {
	return fmt.Sprintf("acl { tokens { default = %q } }", c.Founding.ManagementToken)
}

// found starts n as the first server of a cluster, from a snapshot unless that is nil.
func (c *EnrolledCluster) found(n *Node, authority *enrollment.Authority, snapshot []byte) {
	c.Helper()
	f, err := enrollment.NewFounding(authority, n.Name)
	c.check(err)
	c.Founding = f
	n.hcl = append(n.hcl, c.defaultToken())
	if snapshot == nil {
		c.check(c.host(n).Found(f))
	} else {
		c.check(c.host(n).Rebuild(f, bytes.NewReader(snapshot)))
	}
	n.Start()
	c.Eventually("the founding record is consumed", func() bool { return c.host(n).Founding() == nil })
}

// joining adds an agent that has a join token and the leader's address, without starting it.
func (c *EnrolledCluster) joining(name string, server bool) *Node {
	c.Helper()
	token, file := c.Founding.ClientToken, filepath.Join(c.dir, name+".token")
	if server {
		token = c.Founding.ServerToken
	}
	c.check(os.WriteFile(file, []byte(token), 0o600))
	n := c.newEnrolled(name, server)
	n.hcl = append(n.hcl, c.defaultToken(), fmt.Sprintf("enrollment { server_addresses = [%q] token_file = %q }", c.Leader().Addr, file))
	return n
}

// host opens an agent's enrollment files, as the CLI does.
func (c *EnrolledCluster) host(n *Node) *enroll.Host {
	c.Helper()
	loaded, err := n.load()
	c.check(err)
	h, err := agent.OpenEnrollment(loaded.Config, c.Net.Host(n.Addr))
	c.check(err)
	return h
}

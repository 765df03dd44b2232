//go:build e2e && linux

package calendar

import (
	"fmt"
	"path/filepath"
)

// startProduction starts the cluster of docs/operations/production.md with a second client agent. The service web on the first
// calls api on the second.
func (s *site) startProduction() *cluster {
	c := s.startEnrolled(layout{servers: 3, clients: 2})
	c.startMesh(c.clients[0], c.clients[1])
	s.check("at the start")
	return c
}

// startEnrolled starts a cluster with enrollment, which has TLS, ACLs and backups.
func (s *site) startEnrolled(l layout) *cluster {
	c := s.newCluster(l)
	c.joinAddr = c.dnsName()
	c.create(fmt.Sprintf("-datacenter=%s -dns-name=%s", c.layout.datacenter, c.dnsName()))
	for range l.clients {
		c.join(c.newClient(), "client")
	}
	return c
}

// create runs lictor cluster create with further arguments on a new host, and joins the other servers of the layout.
// It writes the tokens and the CA to c.dir.
func (c *cluster) create(arguments string) {
	c.site.t.Helper()
	first := c.newServer()
	first.sh(fmt.Sprintf("lictor cluster create -no-start -output-dir='%s' %s", c.dir, arguments))
	c.token, c.caFile = c.read("management.token"), filepath.Join(c.dir, "ca.pem")
	c.site.must(first.agent.Start())
	c.site.eventually("the first server takes a write", first.writes)
	for range c.layout.servers - 1 {
		c.join(c.newServer(), "server")
	}
}

// join enrolls a host with the first join token of the role "server" or "client", and starts its agent.
func (c *cluster) join(h *host, role string) {
	c.site.t.Helper()
	h.sh(fmt.Sprintf("lictor cluster join -no-start -token-file='%s/%s.token' %s", c.dir, role, c.joinAddr))
	c.site.must(h.agent.Start())
}

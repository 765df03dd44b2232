//go:build e2e && linux

package calendar

import (
	"cmp"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// A layout describes a cluster.
type layout struct {
	datacenter       string // dc1 by default
	servers, clients int
	// These are written to site.json of each server, and of each client agent.
	serverSettings, clientSettings object
}

// A cluster is one datacenter. The Nth of a site has its servers from 10.N.0.1, and its client agents from 10.N.0.11.
type cluster struct {
	layout           layout
	site             *site
	number           int
	servers, clients []*host
	dir              string // the operator's files: those of lictor cluster create, or the cluster directory
	token            string // the management token
	caFile           string // the CA of the servers' certificates
	joinAddr         string // where hosts enroll
	checks           []condition

	serversMade, clientsMade int
}

// newCluster returns a cluster without hosts.
func (s *site) newCluster(l layout) *cluster {
	l.datacenter = cmp.Or(l.datacenter, "dc1")
	c := &cluster{layout: l, site: s, number: len(s.clusters), dir: filepath.Join(s.t.TempDir(), "admin")}
	s.clusters = append(s.clusters, c)
	return c
}

func (c *cluster) dnsName() string { return fmt.Sprintf("lictor-%d.example.com", c.number) }

// newServer adds a host with the servers' settings, and does not start its agent.
func (c *cluster) newServer() *host {
	c.serversMade++
	h := c.newHost(fmt.Sprint("server-", c.serversMade), c.serversMade, c.layout.serverSettings)
	c.servers = append(c.servers, h)
	c.site.publishDNS()
	return h
}

// newClient adds a host with the client agents' settings, and does not start its agent.
func (c *cluster) newClient() *host {
	c.clientsMade++
	h := c.newHost(fmt.Sprint("client-", c.clientsMade), 10+c.clientsMade, c.layout.clientSettings)
	c.clients = append(c.clients, h)
	return h
}

func (c *cluster) newHost(name string, number int, settings object) *host {
	h := c.site.newHost(name, fmt.Sprintf("10.%d.0.%d", c.number, number))
	h.cluster = c
	if settings != nil {
		h.configure("site", settings)
	}
	return h
}

// hosts returns the servers and then the client agents.
func (c *cluster) hosts() []*host { return slices.Concat(c.servers, c.clients) }

// up returns those of hosts that are neither off nor suspended.
func up(hosts []*host) []*host {
	return slices.DeleteFunc(slices.Clone(hosts), func(h *host) bool { return h.state != running })
}

// read returns the trimmed text of one of the operator's files.
func (c *cluster) read(name string) string {
	c.site.t.Helper()
	text, err := os.ReadFile(filepath.Join(c.dir, name))
	c.site.must(err)
	return strings.TrimSpace(string(text))
}

// call sends a request to the first server that is up, until it succeeds.
func (c *cluster) call(method, path string, body, result any) {
	c.site.t.Helper()
	c.site.eventually(method+" "+path+" succeeds", func() error { return up(c.servers)[0].api().Call(method, path, body, result) })
}

// newToken creates an ACL token from a request such as {"ServiceIdentities": ...}, and returns its secret.
func (c *cluster) newToken(request object) string {
	c.site.t.Helper()
	var token struct{ SecretID string }
	c.call("PUT", "/v1/acl/token", request, &token)
	return token.SecretID
}

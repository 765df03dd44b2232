//go:build e2e && linux

package routine

import (
	"cmp"
	"crypto/x509"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"lictor/internal/test/kit/proccluster"
)

// An autoscaling group starts scalingWaves times scalingGroupSize hosts.
const scalingWaves, scalingGroupSize = 4, 5

// turnoverOperations run in order. The second rotations show that the new servers can rotate, and that departed hosts block no step.
var turnoverOperations = []operation{
	{"the shutdown of the spare client agents", stopSpares},
	{"a gossip key rotation", rotateGossipKey},
	{"a CA rotation", rotateCA},
	{"autoscaling", autoscale},
	{"the return of the spare client agents", startSpares},
	{"the replacement of all servers", replaceServers},
	{"a reboot of the spare client agents", rebootSpares},
	{"a second gossip key rotation", rotateGossipKey},
	{"a second CA rotation", rotateCA},
	{"a rolling restart of the client agents", restartClients},
	{"a deploy", deploy},
}

// stopSpares adds two client agents without applications. One leaves, and the other is killed and remains a failed member.
func stopSpares(s *scenario) {
	s.spares = s.add(client, client)
	left, failed := s.spares[0], s.spares[1]
	s.drop(left)
	s.drop(failed)
	failed.Kill()
	proccluster.Must(s.t, left.Stop())
	s.spareExpiry = time.Now().Add(certificateLifetime)
	for _, a := range s.servers {
		proccluster.Eventually(s.t, a.Name+" detects the failure of "+failed.Name, func() error {
			const statusFailed = 4
			type member struct {
				Name   string
				Status int
			}
			var members []member
			err := a.Call("GET", "/v1/agent/members", nil, &members)
			return cmp.Or(err, expect(slices.Contains(members, member{failed.Name, statusFailed}), "its members are %v", members))
		})
	}
}

// startSpares requires that the stopped agents catch up by themselves, with an expired certificate, a retired CA and a retired gossip key.
func startSpares(s *scenario) {
	time.Sleep(time.Until(s.spareExpiry))
	for _, a := range s.spares {
		proccluster.Must(s.t, a.Start())
		s.awaitDiscovery(a)
		proccluster.Must(s.t, expect(s.read(a.caFile) == s.read(s.servers[0].caFile), "%s trusts other roots than the servers", a.Name))
	}
	s.gossipKey()
}

// rebootSpares requires that agents rejoin after leaving, although the only server in their configuration is gone.
func rebootSpares(s *scenario) {
	for _, a := range s.spares {
		proccluster.Must(s.t, a.Stop())
		proccluster.Must(s.t, a.Start())
		s.awaitDiscovery(a)
	}
}

// awaitDiscovery waits until a started agent serves HTTPS, is alive in the catalog and resolves a service.
func (c *cluster) awaitDiscovery(a *agent) {
	c.t.Helper()
	c.connect(a)
	proccluster.Eventually(c.t, a.Name+" resolves api", func() error {
		ports, err := lookup(a, "api")
		return cmp.Or(err, expect(len(ports) > 0, "the response is empty"))
	})
}

func rotateGossipKey(s *scenario) {
	old := s.gossipKey()
	s.run(s.servers[0].CLI("cluster", "rotate-gossip-key"))
	proccluster.Must(s.t, expect(s.gossipKey() != old, "the gossip key is unchanged"))
}

// gossipKey waits until all members have the same single key, and returns it.
func (c *cluster) gossipKey() (key string) {
	c.t.Helper()
	proccluster.Eventually(c.t, "the members have one gossip key", func() error {
		var pools []struct{ Keys map[string]int }
		err := c.servers[0].Call("GET", "/v1/operator/keyring", nil, &pools)
		keys := map[string]bool{}
		for _, pool := range pools {
			for key = range pool.Keys {
				keys[key] = true
			}
		}
		return cmp.Or(err, expect(len(keys) == 1, "they have %d", len(keys)))
	})
	return key
}

// rotateCA copies nothing: the applications use the CA file that their agent maintains.
func rotateCA(s *scenario) {
	old := s.read(s.servers[0].caFile)
	for _, step := range []string{"trust", "switch", "finish"} {
		s.run(s.servers[0].CLI("cluster", "rotate-ca", step))
	}
	for _, a := range s.agents() {
		proccluster.Eventually(s.t, a.Name+" drops the old root", proccluster.True(func() bool { return !strings.Contains(s.read(a.caFile), old) }))
		s.certificate(a)
	}
}

// certificate returns the verified certificate that an agent serves.
func (c *cluster) certificate(a *agent) *x509.Certificate {
	c.t.Helper()
	conn, err := a.dialHTTPS(c.t.Context())
	proccluster.Must(c.t, err)
	defer conn.Close()
	return conn.ConnectionState().PeerCertificates[0]
}

// expectRenewals returns a function that waits until every agent has replaced its present certificate. None may expire meanwhile.
func (c *cluster) expectRenewals() (wait func()) {
	before := map[*agent]time.Time{}
	for _, a := range c.agents() {
		before[a] = c.certificate(a).NotAfter
	}
	return func() {
		for a, expiry := range before {
			proccluster.Eventually(c.t, a.Name+" renews its certificate", proccluster.True(func() bool { return c.certificate(a).NotAfter.After(expiry) }))
		}
	}
}

// autoscale replaces a group of hosts several times. They join from an image's configuration file, without a command.
// The join token is older than both rotations.
func autoscale(s *scenario) {
	before, err := s.catalogNodes()
	proccluster.Must(s.t, err)
	var stopping []*agent
	for range scalingWaves {
		var group []*agent
		for range scalingGroupSize {
			group = append(group, s.bootImage())
		}
		for _, a := range group {
			s.awaitDiscovery(a)
			proccluster.Must(s.t, a.Signal(syscall.SIGTERM))
		}
		stopping = append(stopping, group...)
	}
	for _, a := range stopping {
		_, err := a.Wait(proccluster.Timeout)
		proccluster.Must(s.t, err)
	}
	proccluster.Eventually(s.t, "the stopped hosts leave the catalog", func() error {
		nodes, err := s.catalogNodes()
		return cmp.Or(err, expect(slices.Equal(nodes, before), "it has %v, want %v", nodes, before))
	})
}

func (c *cluster) catalogNodes() (nodes []struct{ Node string }, err error) {
	err = c.servers[0].Call("GET", "/v1/catalog/nodes", nil, &nodes)
	return nodes, err
}

func (c *cluster) bootImage() *agent {
	a := c.newImage()
	c.drop(a)
	proccluster.Must(c.t, a.Start())
	return a
}

// newImage adds a client agent that enrolls from its configuration when it starts.
func (c *cluster) newImage() *agent {
	a := c.newAgent(client)
	c.relocate(a)
	c.write(filepath.Join(a.configDir, "image.hcl"),
		fmt.Sprintf("enrollment { enabled = true server_addresses = [%q] token_file = %q }", c.servers[0].addr, c.joinTokenFile(client)))
	a.Flags = append(a.Flags, "-node="+a.Name, "-bind="+a.addr, "-data-dir="+a.dataDir())
	return a
}

// replaceServers replaces one server at a time, each with a new join token, as docs/operations/servers.md describes.
func replaceServers(s *scenario) {
	for _, old := range slices.Clone(s.servers) {
		s.write(s.joinTokenFile(server), s.run(old.CLI("cluster", "token", "create", "-role=server", "-max-uses=1")))
		s.add(server)
		s.remove(old)
	}
}

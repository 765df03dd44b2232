//go:build e2e

package upgrade

import (
	"fmt"
	"path/filepath"
	"testing"

	"lictor/internal/test/kit/proccluster"
)

// Each binary adds a datacenter of the other, and the previous release opens datacenters that the build created.
// The rollback happens in the middle of a CA rotation.
func TestReleaseInEnrolledFederation(t *testing.T) {
	t.Parallel()
	primary := startEnrolledCluster(t, proccluster.Binary())
	server := primary.agents[0]
	dc2 := primary.addDatacenter("dc2", previousBinary)
	primary.verifyFederation("new-primary", dc2)

	dc2.replace(dc2.agents[0], proccluster.Binary())
	primary.verifyFederation("upgraded", dc2)
	server.run("cluster", "rotate-gossip-key", "-wan")
	server.run("cluster", "rotate-ca", "trust")

	server.snapshot() // the rollback opens a Raft snapshot of the new binary here
	primary.replace(server, previousBinary)
	dc3 := primary.addDatacenter("dc3", proccluster.Binary())
	primary.verifyFederation("old-primary", dc2, dc3)

	for _, c := range []*enrolledCluster{dc2, dc3} {
		origins := c.agents[0].tables()["replication-origins"]
		if len(origins) == 0 {
			t.Fatalf("%s has not recorded the origin of the primary", c.agents[0].Name)
		}
		c.replace(c.agents[0], previousBinary)
		proccluster.Must(t, compare(c.agents[0].tables(), tables{"replication-origins": origins}))
	}
	server.run("cluster", "rotate-ca", "switch")
	server.run("cluster", "rotate-ca", "finish")
	dc3.join("client", "client", proccluster.Binary())
	primary.verifyFederation("rolled-back", dc2, dc3)
}

// addDatacenter starts a secondary datacenter of c with one server.
func (c *enrolledCluster) addDatacenter(name, binary string) *enrolledCluster {
	token, err := c.agents[0].CLI("cluster", "datacenter", "token", name).Run()
	proccluster.Must(c.t, err)
	added := &enrolledCluster{t: c.t, dir: archive{"datacenter.token": []byte(token)}.extract(c.t), env: c.env}
	a := added.enroll("server-"+name, binary, "create",
		"-output-dir="+added.dir, "-token-file="+filepath.Join(added.dir, "datacenter.token"), c.agents[0].Addr("server"))
	a.start(a.Path)
	a.waitReady()
	added.agents = []*agent{a}
	return added
}

// verifyFederation writes d in the primary c. It checks that the secondaries have replicated every dataset, and that requests are
// forwarded in both directions. The secondaries are dc2, dc3 and so on.
func (c *enrolledCluster) verifyFederation(d dataset, secondaries ...*enrolledCluster) {
	c.t.Log(d)
	c.write(d)
	for i, secondary := range secondaries {
		server := secondary.agents[0]
		for _, d := range c.datasets {
			server.waitFor(d.expand("/v1/acl/policy/name/@"), d.expand("@/secret"))
			server.waitFor(d.expand("/v1/config/service-defaults/@-web"), `"Protocol":"http"`)
			server.waitFor(d.expand("/v1/kv/@/secret?raw&dc=dc1"), "secret")
		}
		c.agents[0].waitFor(fmt.Sprintf("/v1/catalog/nodes?dc=dc%d", i+2), server.Name)
	}
}

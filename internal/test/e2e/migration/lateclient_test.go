//go:build e2e

package migration

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/consul/api"

	"lictor/internal/test/kit/proccluster"
)

// gossipToTheDead is how long an agent keeps gossiping to a failed member. No API shows when that ends.
const gossipToTheDead = 30 * time.Second

// TestRollbackKeepsALateClient rolls back with a client that Consul's servers have never seen, and that has given up on the servers.
func TestRollbackKeepsALateClient(t *testing.T) {
	t.Parallel()
	c := newCluster(t)
	servers := c.newServers("old1", "old2", "old3")
	for _, s := range servers {
		s.Settings["performance"] = object{"raft_multiplier": 2}
	}
	restartConsul(c, servers)
	createTokens(c, servers[0])
	adopt(c, servers)

	client := c.newAgent("late", "client")
	client.Settings["gossip_lan"] = object{"suspicion_mult": 4}
	client.useServers(servers)
	client.start(c.consul)
	client.awaitACLs()
	proccluster.Eventually(c, "the service is registered", func() error {
		return client.app.Agent().ServiceRegister(&api.AgentServiceRegistration{Name: "web", Port: 80})
	})
	proccluster.Eventually(c, "the service resolves", resolver(client, 1))
	load := startLoad(c, []*agent{client})
	load.stop()

	prepareRollback(c, servers)
	proccluster.Eventually(c, "the client lists the servers as failed", func() error {
		for _, s := range servers { // its API cannot resolve a token without them
			if !strings.Contains(client.LatestLog(), "EventMemberFailed: "+s.Name) {
				return fmt.Errorf("%s has not failed", s.Name)
			}
		}
		return nil
	})
	time.Sleep(gossipToTheDead)
	for _, s := range servers {
		delete(s.Settings, "retry_join") // they must find each other through the client
	}
	restartConsul(c, servers)
	awaitHealthy(c, servers[0])
	load.verify(client)
	if err := resolver(servers[0], 1)(); err != nil {
		t.Errorf("the client's service: %v", err)
	}
}

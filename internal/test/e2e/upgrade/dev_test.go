//go:build e2e

package upgrade

import (
	"fmt"
	"strings"
	"testing"

	"lictor/internal/test/kit/proccluster"
)

// newDevServer configures a -dev server, with timeouts that suit a loaded machine.
func newDevServer(t *testing.T, name string, join ...string) *proccluster.Agent {
	a := proccluster.NewDevAgent(t, "")
	a.Name = name
	a.Set(object{"node_name": name, "retry_join": append([]string{}, join...), "performance": object{"raft_multiplier": 10},
		"gossip_lan": object{"probe_interval": "1s", "probe_timeout": "500ms"}})
	return a
}

// A released leader would make a voter of any server without a cluster ID that it sees.
func TestReleasedClusterGetsNoDevServer(t *testing.T) {
	t.Parallel()
	server := proccluster.NewAgent(t, "server", object{"server": true, "bootstrap": true})
	server.Path = previousBinary
	proccluster.Must(t, server.Start())
	proccluster.Must(t, server.WaitReady())

	dev := newDevServer(t, "trial", server.Addr("serf_lan"))
	proccluster.Must(t, dev.Start())
	proccluster.Must(t, dev.WaitLog("add -server=false"))
	proccluster.Must(t, dev.WaitReady())
	proccluster.Must(t, dev.Await(proccluster.Timeout, proccluster.True(dev.IsLeader)))
	proccluster.Must(t, dev.WaitLog("part of cluster"))
	for _, path := range []string{"/v1/agent/members", "/v1/status/peers", "/v1/catalog/nodes"} {
		var list []any
		if err := server.Call("GET", path, nil, &list); err != nil || len(list) != 1 {
			t.Errorf("%s: %v, %v", path, list, err)
		}
	}
}

// The second agent starts with the first, and the third joins their cluster. A released client agent must list no new tag.
func TestReleasedClientJoinsDevCluster(t *testing.T) {
	t.Parallel()
	servers := []*proccluster.Agent{newDevServer(t, "a"), newDevServer(t, "b"), newDevServer(t, "c")}
	addresses := proccluster.Addrs("serf_lan", servers...)
	for _, a := range servers {
		a.Set(object{"retry_join": addresses})
	}
	awaitVoters := func(n int) {
		proccluster.Eventually(t, "the servers form one cluster", func() error {
			var peers []string
			if err := servers[n-1].Call("GET", "/v1/status/peers", nil, &peers); err != nil || len(peers) == n {
				return err
			}
			return fmt.Errorf("the peers are %v", peers)
		})
	}
	proccluster.Must(t, servers[0].Start())
	proccluster.Must(t, servers[0].WaitListening(addresses[0]))
	proccluster.Must(t, servers[1].Start())
	awaitVoters(2)
	proccluster.Must(t, servers[1].WaitReady())
	proccluster.Must(t, servers[2].Start())
	awaitVoters(3)

	client := proccluster.NewAgent(t, "client", object{"retry_join": addresses})
	client.Path = previousBinary
	proccluster.Must(t, client.Start())
	proccluster.Must(t, client.WaitReady())
	for _, a := range []*proccluster.Agent{client, servers[0]} {
		var members []struct{ Tags map[string]string }
		proccluster.Must(t, a.Call("GET", "/v1/agent/members", nil, &members))
		for _, m := range members {
			for key, value := range m.Tags {
				if key == "dev" || strings.Contains(value, ",dev,") {
					t.Errorf("%s lists the tag %s=%s", a.Name, key, value)
				}
			}
		}
	}
}

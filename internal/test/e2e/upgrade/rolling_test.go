//go:build e2e

package upgrade

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"lictor/internal/test/kit/proccluster"
)

func TestReleaseRollingUpgrade(t *testing.T) {
	t.Parallel()
	c := startReleasedCluster(t)
	c.secondary.waitFor(caRoots, c.servers[0].trustDomain())
	c.upgradeAll()
	const during dataset = "during"
	during.writeFeaturesOf030(c.servers[0])
	during.writeFeaturesOf040(c.servers[0])
	for _, s := range []*agent{c.servers[0], c.secondary} {
		s.waitFor(upgradeStatus, finalized+`,"OldestRelease":"`+proccluster.Previous().Version+`"`)
		s.snapshot() // the rollback opens a Raft snapshot of the new binary on these servers, and only its log on the others
	}

	for _, a := range []*agent{c.clients[0], c.secondary, c.servers[2], c.servers[1], c.servers[0], c.clients[1]} {
		c.restart(a, previousBinary)
	}
	c.verify("all agents rolled back")
	during.verifyFeaturesOf030(c.servers[0])
	during.verifyFeaturesOf040(c.servers[0])
	c.verifyWrites()
}

// upgradeAll upgrades one agent at a time, and checks each mix of versions.
func (c *cluster) upgradeAll() {
	setLeader(c.servers[2])
	c.upgrade(c.clients[0])
	c.verify("new client, old servers")
	c.upgrade(c.servers[0])
	c.verify("new follower, old leader")
	c.servers[0].waitFor(upgradeStatus, fmt.Sprintf(`"Status":"alive","Release":%q`, proccluster.Previous().Version))
	setLeader(c.servers[0])
	c.verify("new leader, old followers")
	c.servers[0].run("operator", "upgrade", "finalize") // must not end the rollback
	c.upgrade(c.servers[1])
	c.verify("new leader, one old follower")
	setLeader(c.servers[2])
	c.verify("old leader, new followers")
	c.upgrade(c.servers[2])
	c.verify("old client, new servers")
	c.upgrade(c.clients[1])
	c.upgrade(c.secondary)
	c.verify("all agents upgraded")
}

// verifyWrites stops the workloads, and checks that no acknowledged write was lost.
func (c *cluster) verifyWrites() {
	var keys []string
	for _, w := range c.workloads {
		w.stop()
		keys = append(keys, w.keys()...)
	}
	for _, s := range c.servers {
		proccluster.Eventually(c.t, "the writes are replicated", func() error { return hasKeys(s, keys) })
	}
	c.secondaryLoad.stop()
	proccluster.Must(c.t, hasKeys(c.secondary, c.secondaryLoad.keys()))
	for _, d := range c.datasets {
		d.verify(c.clients[0])
	}
	c.t.Logf("%d acknowledged writes are on every server of dc1, and %d in dc2", len(keys), len(c.secondaryLoad.keys()))
}

// A cluster is a federation with TLS: three servers and two clients in dc1, and one server in dc2.
type cluster struct {
	t                *testing.T
	servers, clients []*agent
	secondary        *agent
	workloads        []*workload // of dc1
	secondaryLoad    *workload
	datasets         []dataset
	stage            int
}

var clusterNodes = []string{"s1", "s2", "s3", "c1", "c2"}

func startReleasedCluster(t *testing.T) *cluster {
	c := &cluster{t: t, datasets: []dataset{load}}
	dir, authority := t.TempDir(), newAuthority(t)
	var join []string
	for _, name := range clusterNodes[:3] {
		s := newAgent(t, dir, name, authority.config("server", "dc1"), object{
			"server": true, "bootstrap_expect": 3, "raft_logstore": object{"wal": object{"segment_size_mb": 1}},
			"autopilot": object{"server_stabilization_time": "1s", "last_contact_threshold": "5s"},
		})
		s.Set(configOf030)
		c.servers, join = append(c.servers, s), append(join, s.Addr("serf_lan"))
	}
	for _, name := range clusterNodes[3:] {
		c.clients = append(c.clients, newAgent(t, dir, name, authority.config("client", "dc1")))
	}
	agents := slices.Concat(c.servers, c.clients)
	for _, a := range agents {
		a.Settings["retry_join"] = join
		a.start(previousBinary)
	}
	for _, a := range agents {
		a.waitReady()
	}
	load.write(c.servers[0])
	c.secondary = newSecondary(dir, authority, c.servers...)
	c.secondary.start(previousBinary)
	c.secondary.waitReady()
	c.secondaryLoad = startWorkload(c.secondary)
	for _, a := range agents {
		c.workloads = append(c.workloads, startWorkload(a))
	}
	c.verify("all agents on the release")
	return c
}

func (c *cluster) upgrade(a *agent) {
	c.t.Helper()
	c.restart(a, proccluster.Binary())
}

// restart replaces an agent's binary, and waits until dc1 can lose another server.
func (c *cluster) restart(a *agent, binary string) {
	c.t.Helper()
	a.restart(binary)
	c.servers[0].waitFor("/v1/operator/autopilot/health", `"FailureTolerance":1`)
}

// setLeader transfers leadership. A transfer can time out or elect another server, so it is requested until it takes effect.
func setLeader(s *agent) {
	s.t.Helper()
	id := s.nodeID()
	proccluster.Eventually(s.t, "leadership is transferred", func() error {
		if r, _ := s.try(rootToken, "GET /v1/agent/self", ""); strings.Contains(r.Body, `"leader":"true"`) {
			return nil
		}
		if _, err := s.try(rootToken, "POST /v1/operator/raft/transfer-leader?id="+id, ""); err != nil {
			return err
		}
		return fmt.Errorf("%s is not the leader", s.Name)
	})
}

// verify checks that the cluster works with its current mix of versions.
func (c *cluster) verify(versions string) {
	c.t.Helper()
	c.t.Log(versions)
	c.stage++
	c.servers[0].waitFor("/v1/operator/autopilot/health", `"FailureTolerance":1`)
	for _, w := range c.workloads {
		w.waitForWrite()
	}
	c.secondaryLoad.waitForWrite()
	c.verifyBlockingQueries()
	for i, client := range c.clients {
		d := dataset(fmt.Sprintf("stage%d-%s", c.stage, client.Name))
		d.write(client)
		d.verify(c.clients[1-i])
		c.datasets = append(c.datasets, d)
	}
	// The last server is upgraded last and rolled back first, so it never has fields that the others lack.
	for _, s := range c.servers[:2] {
		proccluster.Eventually(c.t, "the servers agree", func() error { return compare(stateWithoutWorkload(s), stateWithoutWorkload(c.servers[2])) })
	}
}

func (c *cluster) verifyBlockingQueries() {
	c.t.Helper()
	marker := fmt.Sprintf("marker-%02d", c.stage)
	c.clients[0].must("PUT /v1/kv/load/marker", marker)
	for _, client := range c.clients {
		client.must("PUT /v1/agent/service/register",
			fmt.Sprintf(`{"Name": "load-local", "Meta": {"stage": %q}, "Check": {"TTL": "1h"}}`, marker))
		client.must("PUT /v1/agent/check/pass/service:load-local", "")
	}
	for _, w := range c.workloads {
		w.waitForMarker(marker, len(c.clients))
	}
	c.secondary.waitFor("/v1/kv/load/marker?raw&dc=dc1", marker)
	c.clients[0].waitFor("/v1/catalog/nodes?dc=dc2", c.secondary.Name)
}

func stateWithoutWorkload(server *agent) tables {
	state := server.tables().stable(clusterNodes...)
	state["kvs"] = slices.DeleteFunc(state["kvs"], func(row object) bool { return strings.HasPrefix(row["Key"].(string), "load/writes/") })
	return state
}

// hasKeys checks the server's own replica for the workload's writes.
func hasKeys(server *agent, keys []string) error {
	var entries []struct {
		Key   string
		Value []byte
	}
	server.get("/v1/kv/load/writes/?recurse&stale", &entries)
	stored := map[string]string{}
	for _, e := range entries {
		stored[e.Key] = string(e.Value)
	}
	for _, key := range keys {
		if stored[key] != key {
			return fmt.Errorf("%s lost the acknowledged write of %s", server.Name, key)
		}
	}
	return nil
}

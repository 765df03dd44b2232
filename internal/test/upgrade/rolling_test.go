//go:build upgrade

package upgrade

import (
	"fmt"
	"slices"
	"strings"
	"testing"
)

func TestRollingUpgrade(t *testing.T) {
	c := startReleasedCluster(t)
	c.setLeader(c.servers[2])
	c.upgrade(c.clients[0])
	c.verify("new client, old servers")
	c.upgrade(c.servers[0])
	c.verify("new follower, old leader")
	c.setLeader(c.servers[0])
	c.verify("new leader, old followers")
	c.upgrade(c.servers[1])
	c.verify("new leader, one old follower")
	c.setLeader(c.servers[2])
	c.verify("old leader, new followers")
	c.upgrade(c.servers[2])
	c.verify("old client, new servers")
	c.upgrade(c.clients[1])
	c.verify("all agents upgraded")

	var keys []string
	for _, w := range c.workloads {
		w.stop()
		keys = append(keys, w.keys()...)
	}
	for _, s := range c.servers {
		eventually(t, func() error { return hasKeys(s, keys) })
	}
	for _, d := range c.datasets {
		d.verify(c.clients[0])
	}
	t.Logf("%d acknowledged writes are on every server", len(keys))
}

type cluster struct {
	t                *testing.T
	servers, clients []*agent
	workloads        []*workload
	datasets         []dataset
	stage            int
}

var clusterNodes = []string{"s1", "s2", "s3", "c1", "c2"}

func startReleasedCluster(t *testing.T) *cluster {
	c := &cluster{t: t, datasets: []dataset{load}}
	dir := t.TempDir()
	var join []string
	for _, name := range clusterNodes[:3] {
		s := newAgent(t, dir, name, object{
			"server": true, "bootstrap_expect": 3, "raft_logstore": object{"wal": object{"segment_size_mb": 1}},
			"autopilot": object{"server_stabilization_time": "1s", "last_contact_threshold": "5s"},
		})
		c.servers, join = append(c.servers, s), append(join, s.serfAddr())
	}
	for _, name := range clusterNodes[3:] {
		c.clients = append(c.clients, newAgent(t, dir, name))
	}
	agents := slices.Concat(c.servers, c.clients)
	for _, a := range agents {
		a.config["retry_join"] = join
		a.start(releasedBinary())
	}
	for _, a := range agents {
		a.waitReady()
	}
	load.write(c.servers[0])
	for _, a := range agents {
		c.workloads = append(c.workloads, startWorkload(a))
	}
	c.verify("all agents on the release")
	return c
}

func (c *cluster) upgrade(a *agent) {
	c.t.Helper()
	a.stop()
	a.start(headBinary())
	a.waitReady()
}

// setLeader transfers leadership. A transfer can time out or elect another server, so it is requested until it takes effect.
func (c *cluster) setLeader(s *agent) {
	c.t.Helper()
	id := s.nodeID()
	eventually(c.t, func() error {
		if r, _ := s.try(rootToken, "GET /v1/agent/self", ""); strings.Contains(r.body, `"leader":"true"`) {
			return nil
		}
		if _, err := s.try(rootToken, "POST /v1/operator/raft/transfer-leader?id="+id, ""); err != nil {
			return err
		}
		return fmt.Errorf("%s is not the leader", s.name)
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
	c.verifyBlockingQueries()
	for i, client := range c.clients {
		d := dataset(fmt.Sprintf("stage%d-%s", c.stage, client.name))
		d.write(client)
		d.verify(c.clients[1-i])
		c.datasets = append(c.datasets, d)
	}
	// The last server is upgraded last, so it never has fields that the others lack.
	for _, s := range c.servers[:2] {
		eventually(c.t, func() error { return compare(stateWithoutWorkload(s), stateWithoutWorkload(c.servers[2])) })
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
			return fmt.Errorf("%s lost the acknowledged write of %s", server.name, key)
		}
	}
	return nil
}

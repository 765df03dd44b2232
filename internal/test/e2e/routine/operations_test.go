//go:build e2e && linux

package routine

import (
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"lictor/internal/test/kit/proccluster"
)

type operation struct {
	name string
	run  func(*scenario)
}

// routineOperations run in order. The restarts make every application reconnect under the new CA.
// The last deploy shows that watchers and proxies still follow changes.
var routineOperations = []operation{
	{"a deploy", deploy},
	{"a reload of all agents", reloadAgents},
	{"a gossip key rotation", rotateGossipKey},
	{"a CA rotation", rotateCA},
	{"a rolling restart of the servers", restartServers},
	{"a rolling restart of the client agents", restartClients},
	{"a restart of all servers at once", func(s *scenario) { restartAtOnce(s, s.servers) }},
	{"a restart of all agents at once", func(s *scenario) { restartAtOnce(s, s.agents()) }},
	{"the replacement of the leader", replaceLeader},
	{"a backup", backUp},
	{"a second deploy", deploy},
	{"a drain beside a busy application", drainBesideBusyApplication},
}

// deploy replaces each instance of api with a new one on the same host.
func deploy(s *scenario) {
	for _, old := range slices.Clone(s.api.instances) {
		s.api.add(old.agent)
		s.api.remove(old)
	}
}

func reloadAgents(s *scenario) {
	revision := fmt.Sprint(time.Now().UnixNano())
	for _, a := range s.agents() {
		s.write(filepath.Join(a.configDir, "meta.hcl"), fmt.Sprintf("node_meta { revision = %q }", revision))
		s.run(a.CLI("reload"))
		proccluster.Eventually(s.t, "the catalog has the new metadata of "+a.Name, func() error {
			var node string
			if err := a.Call("GET", "/v1/catalog/node/"+a.Name, nil, &node); err != nil {
				return err
			}
			return expect(strings.Contains(node, revision), "the node is %s", node)
		})
	}
}

// restartServers restarts the leader last.
func restartServers(s *scenario) {
	leader := s.awaitHealthy()
	for _, a := range s.servers {
		if a != leader {
			restart(s, a)
		}
	}
	restart(s, leader)
}

func restartClients(s *scenario) {
	for _, a := range s.clients {
		restart(s, a)
		// The other agent's watchers must stay connected until this agent has run its checks and synced their results.
		time.Sleep(2 * checkInterval)
	}
}

func restart(s *scenario, a *agent) {
	started, logged := time.Now(), len(a.Log())
	a.restarts.Add(1)
	s.run(a.CLI("restart"))
	a.restarts.Add(1)
	s.t.Logf("%s %s restarted in %s", started.Format(timeFormat), a.Name, time.Since(started).Round(time.Millisecond))
	proccluster.Eventually(s.t, a.Name+" logs its start", proccluster.Contains(func() string { return a.Log()[logged:] }, "HTTP API"))
	proccluster.Must(s.t, a.WaitReady())
	s.awaitHealthy()
}

func replaceLeader(s *scenario) {
	s.add(server)
	s.remove(s.awaitHealthy())
}

// backUp saves a snapshot through an agent that applications use. The command verifies the snapshot.
func backUp(s *scenario) {
	s.run(s.clients[0].CLI("snapshot", "save", filepath.Join(s.t.TempDir(), "backup.snap")))
}

package simulation

import (
	"fmt"
	"strings"
	"time"
)

// checkRemoval removes a random agent of an enrolled cluster, which keeps running or returns, and then transfers the leadership.
// It comes last, because the other checks expect every agent to be a member.
func (s *simulation) checkRemoval() {
	removed := pick(s.rng, s.nodes)
	others := s.nodesWhere(func(n *node) bool { return n != removed && n.dc == removed.dc })
	if s.rng.IntN(2) == 0 {
		removed.stop(removed.Kill)
	}
	s.history.note("remove %s, running: %t", removed.Name, removed.running())
	s.mustRequest(pick(s.rng, others), "DELETE", "/v1/operator/cluster/host/"+removed.Name+"?force", "")
	removed.start()
	s.mustRequest(others[0], "POST", "/v1/operator/raft/transfer-leader", "")
	for range 15 {
		for _, path := range []string{"/v1/operator/raft/configuration", "/v1/catalog/nodes"} {
			if body := s.mustRequest(pick(s.rng, others), "GET", path, "").body; strings.Contains(body, fmt.Sprintf("%q", removed.Name)) {
				s.Fatalf("violated: a removed host stays out: %s lists %s", path, removed.Name)
			}
		}
		time.Sleep(2 * time.Second)
	}
	s.mustRequest(others[0], "PUT", "/v1/operator/cluster/rotate-gossip-key", "")
	s.mustRequest(others[0], "PUT", "/v1/kv/after-removal", "x")
	if time.Sleep(time.Second); removed.request("GET", "/v1/kv/after-removal?stale", "").ok() {
		s.Errorf("violated: a removed host stays out: %s has new data", removed.Name)
	}
	removed.stop(removed.Kill)
	s.awaitWANDetection(removed)
}

// maxWANDetection is memberlist's longest suspicion in a small WAN pool, and the probes before it.
const maxWANDetection = 4 * time.Minute

// awaitWANDetection gives the other datacenter time to drop a removed server. One of its servers can miss the broadcast of the failure,
// and then gets no confirmation from those that have already pruned the member. The final check of the federation judges the result.
func (s *simulation) awaitWANDetection(removed *node) {
	deadline, name := time.Now().Add(maxWANDetection), fmt.Sprintf("%q", removed.Name+"."+removed.dc)
	for _, n := range s.nodesWhere(func(n *node) bool { return n.dc != removed.dc && n.Cfg.Server.Server }) {
		for strings.Contains(n.request("GET", "/v1/agent/members?wan=1", "").body, name) && time.Now().Before(deadline) {
			time.Sleep(time.Second)
		}
	}
}

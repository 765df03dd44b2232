package simulation

import (
	"fmt"
	"time"
)

// enrolled is not among the drawn features, because it replaces the setup. Its seeds check the usual guarantees while certificates
// are renewed and the CA is rotated. In every other group, they have a secondary datacenter.
var enrolled = feature{name: "enrollment", clients: []func(*client){(*client).rotateAgentCA}}

// enrolledSeed is the position of the enrolled seed in each group.
const enrolledSeed = 3

// rotateAgentCA takes the steps trust and switch under any fault. It finishes only in a healthy cluster, because a server that misses
// a whole rotation needs a leader to return.
func (c *client) rotateAgentCA() {
	steps := []string{"trust", "switch", "finish"}
	for done := 0; c.sleep(between(c.rng, 5*time.Second, 20*time.Second)); {
		step := steps[done%len(steps)]
		if step == "finish" && c.outages.anyOpen() {
			continue
		}
		if c.anyAgent().request("PUT", "/v1/operator/cluster/rotate-ca?dc="+primary, fmt.Sprintf(`{"Step": %q}`, step)).ok() {
			c.history.remark("agent CA rotation: %s", step)
			done++
		}
	}
}

// prepareReplacement frees an erased server's name, and gives it the address of another server.
func (s *simulation) prepareReplacement(n *node) {
	other := s.nodesWhere(func(other *node) bool { return other.Server && other != n && other.dc == n.dc })[0]
	s.mustRequest(other, "DELETE", "/v1/operator/cluster/host/"+n.Name+"?free", "")
	n.Settings += fmt.Sprintf("\nenrollment { server_addresses = [%q] }", other.Addr)
}

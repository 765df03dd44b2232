package simulation

import (
	"fmt"
	"slices"
)

// The register "drain" is the maintenance mode of "web" on the client agent that never leaves. It is written through the
// catalog, so anti-entropy must never change it.
func drainEvent(a action, dc string) event { return event{action: a, dc: dc + "-c1", key: "drain"} }

func (c *client) drain(p *process, dc string) bool {
	e := drainEvent(write, dc)
	e.value = pick(c.rng, []string{granted, denied})
	return c.change(p, e, fmt.Sprintf("PUT /v1/catalog/maintenance/%s-c1?service=web&dc=%[1]s&enable=%t", dc, e.value == granted), "")
}

// readDrain records nothing after a snapshot restore, which rewinds the catalog but not the agent.
func (c *client) readDrain(p *process, dc string) bool {
	e := drainEvent(read, dc)
	e.query, e.mode = "/v1/health/node/"+dc+"-c1?consistent&dc="+dc, "consistent"
	e = c.history.begin(p, e)
	type check struct{ CheckID string }
	var checks []check
	if !p.request("GET", e.query, "").decode(&checks) {
		return false
	}
	if slices.Contains(checks, check{"_service_maintenance:web"}) {
		e.value = granted
	}
	if !c.restored() {
		c.history.end(e, succeeded)
	}
	return true
}

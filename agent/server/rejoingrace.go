package server

import (
	"maps"
	"time"

	"lictor/catalog"
	"lictor/internal/state"
)

// rejoinGracePeriod is how long a node restored from a snapshot has to join the gossip pool before it is deregistered.
const rejoinGracePeriod = 5 * time.Minute

// rejoinGrace tracks restored nodes that have not rejoined. Each leader derives them from the replicated restore index and runs
// its own timer, so a leader change or restart can extend the grace period but never shortens it.
type rejoinGrace struct {
	restoreIndex uint64
	started      time.Time
	waiting      map[string]bool // by node name
}

// update refreshes waiting and reports whether a grace period has just started.
func (g *rejoinGrace) update(tx *state.Tx, isMember func(name string) bool) bool {
	if tx.Restored() == g.restoreIndex {
		expired := time.Since(g.started) >= rejoinGracePeriod
		maps.DeleteFunc(g.waiting, func(name string, _ bool) bool { return expired || isMember(name) })
		return false
	}
	*g = rejoinGrace{restoreIndex: tx.Restored(), started: time.Now(), waiting: map[string]bool{}}
	for n := range catalog.AllNodes(tx) {
		if check := catalog.FindCheck(tx, n.Node, serfCheckID); check != nil && check.ModifyIndex < g.restoreIndex && !isMember(n.Node) {
			g.waiting[n.Node] = true
		}
	}
	return len(g.waiting) > 0
}

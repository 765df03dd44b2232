// Package external runs network checks on the servers: those of external nodes, which have no agent, and those of cluster
// registrations.
//
// Each server with external_checks enabled has a Runner, which renews a lease with the leader's Coordinator every second. The
// reply lists all servers with a lease, and each Runner takes its share of the checks by rendezvous hashing. A Runner sends only
// results that differ from the catalog, and the Coordinator accepts them only from the check's current owner.
//
// A server gives up all its checks while it does not follow the Raft log, and a single check if its allow list refuses the target.
package external

import (
	"iter"
	"strings"

	"lictor/catalog"
	"lictor/catalog/clusterreg"
	"lictor/internal/state"
)

// esmService is the service under which consul-esm registers by default.
const esmService = "consul-esm"

// A check is a network check that the servers must run.
type check struct {
	node, id, serviceID string
	createIndex         uint64               // tells a check from a later one with the same ID
	target              *catalog.CheckTarget // part of an immutable row
	outputMaxSize       int
}

// checkKey identifies a check. Like the catalog, it ignores letter case.
func checkKey(node, id string) string { return strings.ToLower(node + "\x00" + id) }

// splitKey returns the node name and check ID of a checkKey.
func splitKey(key string) (node, id string) {
	node, id, _ = strings.Cut(key, "\x00")
	return node, id
}

// checksToRun yields the network checks of external nodes and of cluster registrations.
func checksToRun(tx *state.Tx) iter.Seq[check] {
	return func(yield func(check) bool) {
		for n := range catalog.AllNodes(tx) {
			if !n.IsExternal() {
				continue
			}
			for c := range catalog.ChecksOn(tx, n.Node) {
				if c.Definition.IsNetworkCheck() && !yield(check{c.Node, c.CheckID, c.ServiceID, c.CreateIndex, &c.Definition, 0}) {
					return
				}
			}
		}
		for d := range clusterreg.Definitions(tx) {
			if d.IsTTL() {
				continue
			}
			c := catalog.FindCheck(tx, clusterreg.Node, d.CheckID)
			if c != nil && !yield(check{c.Node, c.CheckID, c.ServiceID, c.CreateIndex, &d.Target, d.OutputMaxSize}) {
				return
			}
		}
	}
}

// lastChange returns an index that moves whenever the result of checksToRun may have changed.
func lastChange(tx *state.Tx) uint64 {
	return max(catalog.WatchAll(tx), clusterreg.WatchDefinitions(tx))
}

// hasESM reports whether consul-esm is registered in the catalog.
func hasESM(tx *state.Tx) bool {
	entries, _ := catalog.ServiceEntries(tx, esmService)
	return len(entries) > 0
}

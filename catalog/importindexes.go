package catalog

import (
	"cmp"
	"strings"

	"lictor/internal/snapshot/consulsnap"
	"lictor/internal/state"
)

// ImportIndexes gives each catalog index the value that Consul reports for the queries that watch it. Call it after the last Import.
func ImportIndexes(tx *state.Tx, saved consulsnap.Indexes) {
	set := func(name string, index uint64) {
		if index > 0 {
			tx.TouchAt(name, index)
		}
	}
	ofService := func(name string) uint64 {
		return cmp.Or(saved.Get("service."+name), saved.Get("nodes", "services", "checks"))
	}
	for row := range tx.Touched() {
		kind, name, _ := strings.Cut(row, "/")
		switch kind + "/" {
		case nodeIndex, onNodeIndex:
			set(row, cmp.Or(saved.Get("node."+name), saved.Get("nodes", "services")))
		case nodeChecksIndex, serviceChecksIndex, statusIndex:
			set(row, saved.Get("checks"))
		case serviceIndex:
			set(row, ofService(name))
		case connectIndex:
			var index uint64
			for i := range instances.Each(tx, "connect", fold(name)) {
				index = max(index, ofService(i.Service))
			}
			set(row, index)
		}
	}
	set(nodes.Name(), saved.Get("nodes"))
	set(instances.Name(), saved.Get("services"))
	set(checks.Name(), saved.Get("checks"))
	set(virtuals.Name(), saved.Get("service-virtual-ips"))
}

package catalog

import (
	"cmp"
	"strings"

	"lictor/internal/snapshot/consulsnap"
	"lictor/internal/state"
)

// Query indexes that record the catalog as it was imported. No command changes them.
const (
	importedServiceIndex = "imported-service/"   // exists for each service that had instances
	importedExtinction   = "imported-extinction" // no service lost its last instance after this index
)

// AbsentBeforeImport reports whether index was issued by the Consul cluster from which this state was imported, and the service had
// no instances between that index and the import.
func AbsentBeforeImport(tx *state.Tx, service string, index uint64) bool {
	tx = tx.Unwatched()
	return tx.PrecedesImport(index) && index >= tx.Changed(importedExtinction) && tx.Changed(importedServiceIndex+strings.ToLower(service)) == 0
}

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
			tx.Touch(importedServiceIndex + name)
		case connectIndex:
			var index uint64
			for i := range instances.Each(tx, "connect", state.FoldKey(name)) {
				index = max(index, ofService(i.Service))
			}
			set(row, index)
		}
	}
	set(importedExtinction, cmp.Or(saved.Get("service_last_extinction"), saved.Get("services"), tx.Index()))
	set(nodes.Name(), saved.Get("nodes"))
	set(instances.Name(), saved.Get("services"))
	set(checks.Name(), saved.Get("checks"))
	set(virtualIPs.Name(), saved.Get("service-virtual-ips"))
}

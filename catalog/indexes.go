package catalog

import (
	"strings"

	"lictor/internal/state"
)

// The name prefixes of the query indexes. A query index is the Raft index at which a group of rows last changed. Blocking queries
// watch these narrow indexes, so that unrelated writes do not wake them.
const (
	// nodeIndex covers a node's own row.
	nodeIndex = "node/"
	// onNodeIndex covers the instances on a node.
	onNodeIndex = "node-services/"
	// nodeChecksIndex covers the node checks and service checks on a node.
	nodeChecksIndex = "node-checks/"
	// serviceIndex covers the instances of a service, with their checks and nodes.
	serviceIndex = "service/"
	// serviceChecksIndex covers the checks with a service's name, whether or not they belong to an instance.
	serviceChecksIndex = "service-checks/"
	// connectIndex covers the sidecar proxies and mesh-native instances of a service, with their checks and nodes.
	connectIndex = "connect/"
	// statusIndex covers the checks with one status.
	statusIndex = "status/"
)

// touch advances a query index to the index of tx.
func touch(tx *state.Tx, kind, name string) { tx.Touch(kind + strings.ToLower(name)) }

// watchIndex watches a query index and returns its value. A missing node or service has no query index; watchIndex then returns the
// index of the given tables, without watching them.
func watchIndex(tx *state.Tx, kind, name string, tables ...string) uint64 {
	if at := tx.Changed(kind + strings.ToLower(name)); at > 0 {
		return at
	}
	return tx.Unwatched().Changed(tables...)
}

// Destination returns the service for which the instance accepts mesh connections: a sidecar proxy's destination, or a mesh-native
// instance's own name. It returns "" for other instances.
func (i *Instance) Destination() string {
	switch {
	case i.Kind == ConnectProxy:
		return i.Proxy.DestinationServiceName
	case i.Connect.Native:
		return i.Service
	}
	return ""
}

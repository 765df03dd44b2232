package catalog

import (
	"iter"
	"slices"
	"strings"

	"lictor/internal/state"
)

// The functions in this file give other packages the rows as they are stored, without ACL filtering. Callers must not
// modify the rows.

// WatchAll watches all nodes, instances and checks, and returns the index of their last change.
func WatchAll(tx *state.Tx) uint64 { return tx.Changed(nodes.Name(), instances.Name(), checks.Name()) }

// WatchNode watches a node with its instances and checks, and returns the index of their last change.
func WatchNode(tx *state.Tx, node string) uint64 {
	node = strings.ToLower(node)
	return max(watchIndex(tx, nodeIndex, node, nodes.Name()), tx.Changed(onNodeIndex+node, nodeChecksIndex+node))
}

// InstancesOn iterates over the instances on a node, in order of ID.
func InstancesOn(tx *state.Tx, node string) iter.Seq[*Instance] {
	return instances.Prefix(tx, "id", state.FoldKey(node))
}

// ChecksOn iterates over the node checks and service checks on a node, in order of ID.
func ChecksOn(tx *state.Tx, node string) iter.Seq[*Check] {
	return checks.Prefix(tx, "id", state.FoldKey(node))
}

// ChecksOf iterates over the checks of one instance, in order of ID.
func ChecksOf(tx *state.Tx, i *Instance) iter.Seq[*Check] {
	return checks.Each(tx, "owner", state.FoldKey(i.Node, i.ID))
}

// InstancesOf iterates over the instances of a service.
func InstancesOf(tx *state.Tx, service string) iter.Seq[*Instance] {
	return instances.Each(tx, "service", state.FoldKey(service))
}

// MeshInstancesOf iterates over the sidecar proxies and mesh-native instances of a service.
func MeshInstancesOf(tx *state.Tx, service string) iter.Seq[*Instance] {
	return instances.Each(tx, "connect", state.FoldKey(service))
}

// AllEntries iterates over every instance with its node and checks, in order of node. It watches nothing.
func AllEntries(tx *state.Tx) iter.Seq[*Entry] {
	tx = tx.Unwatched()
	return func(yield func(*Entry) bool) {
		for n := range nodes.All(tx) {
			nodeChecks := slices.Clip(slices.Collect(checks.Each(tx, "owner", state.FoldKey(n.Node, ""))))
			for i := range InstancesOn(tx, n.Node) {
				if !yield(&Entry{Node: n, Service: i, Checks: slices.AppendSeq(nodeChecks, checks.Each(tx, "owner", i.key()))}) {
					return
				}
			}
		}
	}
}

// ServiceEntries watches and returns the instances of a service, with the index of their last change.
func ServiceEntries(tx *state.Tx, service string) ([]*Entry, uint64) {
	return storedEntries(tx, "service", service), watchIndex(tx, serviceIndex, service, instances.Name())
}

// ProxyEntries is ServiceEntries for the sidecar proxies of a service.
func ProxyEntries(tx *state.Tx, service string) ([]*Entry, uint64) {
	proxies := slices.DeleteFunc(storedEntries(tx, "connect", service), func(e *Entry) bool { return e.Service.Kind != ConnectProxy })
	return proxies, watchIndex(tx, connectIndex, service, instances.Name())
}

// KindEntries is ServiceEntries for the instances of a non-empty kind.
func KindEntries(tx *state.Tx, kind string) ([]*Entry, uint64) {
	instances.First(tx, "kind", state.FoldKey(kind)) // watches all instances of the kind
	entries, index := storedEntries(tx, "kind", kind), InstancesIndex(tx)
	for _, e := range entries {
		index = max(index, watchIndex(tx, serviceIndex, e.Service.Service))
	}
	return entries, index
}

func storedEntries(tx *state.Tx, index, name string) (entries []*Entry) {
	tx = tx.Unwatched()
	var found []*Check
	for i := range instances.Each(tx, index, state.FoldKey(name)) {
		key := i.key()
		nodeKey := key[:strings.IndexByte(key, 0)+1]
		if n := nodes.Get(tx, nodeKey); n != nil {
			found = slices.AppendSeq(found[:0], checks.Each(tx, "owner", nodeKey+"\x00"))
			found = slices.AppendSeq(found, checks.Each(tx, "owner", key))
			entries = append(entries, &Entry{Node: n, Service: i, Checks: append([]*Check(nil), found...)})
		}
	}
	return entries
}

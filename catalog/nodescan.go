package catalog

import (
	"iter"
	"slices"
	"strings"

	"lictor/internal/acl"
	"lictor/internal/foundation/fairqueue"
	"lictor/internal/state"
	"lictor/internal/view/list"
)

// NodeRows is a node with everything that is registered on it.
type NodeRows struct {
	Node       *Node
	Checks     []*Check // in order of service ID, so the node checks come first
	NodeChecks []*Check
	Entries    []*Entry // in order of ID

	entries     []Entry  // what Entries points to
	entryChecks []*Check // what the entries' Checks are parts of
}

// ScanNodes iterates over the rows of some nodes, without ACL filtering, and watches nothing. It reuses the NodeRows, its slices
// and its entries for the next node: the caller may overwrite Entries, but may retain only nodes, instances and checks.
func ScanNodes(tx *state.Tx, selected iter.Seq[*Node]) iter.Seq[*NodeRows] {
	tx = tx.Unwatched()
	return func(yield func(*NodeRows) bool) {
		var rows NodeRows
		for n := range selected {
			if rows.load(tx, n); !yield(&rows) {
				return
			}
		}
	}
}

// load joins the instances of a node with their checks in one pass, because both indexes are in order of service ID.
func (r *NodeRows) load(tx *state.Tx, n *Node) {
	key := n.key()
	r.Node, r.Checks = n, slices.AppendSeq(r.Checks[:0], checks.Prefix(tx, "owner", key))
	r.Entries, r.entries, r.entryChecks = r.Entries[:0], r.entries[:0], r.entryChecks[:0]
	r.NodeChecks, _ = cutChecks(r.Checks, "")
	rest := r.Checks
	for i := range instances.Prefix(tx, "id", key) {
		var own []*Check
		own, rest = cutChecks(rest, i.ID)
		start := len(r.entryChecks)
		r.entryChecks = append(append(r.entryChecks, r.NodeChecks...), own...)
		r.entries = append(r.entries, Entry{Node: n, Service: i, Checks: slices.Clip(r.entryChecks[start:])})
	}
	for i := range r.entries {
		r.Entries = append(r.Entries, &r.entries[i])
	}
}

// cutChecks returns the checks with a service ID and those after them, from a list in order of service ID.
func cutChecks(sorted []*Check, serviceID string) (own, rest []*Check) {
	start, end := 0, 0
	for i, c := range sorted {
		order := 0
		if c.ServiceID != serviceID {
			order = strings.Compare(strings.ToLower(c.ServiceID), strings.ToLower(serviceID))
		}
		if order > 0 {
			break
		}
		if end = i + 1; order < 0 {
			start = end
		}
	}
	return sorted[start:end:end], sorted[end:]
}

// FailingChecks watches and returns the critical and warning checks, with the index of their last change.
func FailingChecks(tx *state.Tx) (failing []*Check, index uint64) {
	for _, status := range []string{Critical, Warning} {
		failing = slices.AppendSeq(failing, checks.Each(tx.Unwatched(), "status", state.FoldKey(status)))
		index = max(index, tx.Changed(statusIndex+status))
	}
	return failing, index
}

// WatchNodes watches all nodes, but not their instances and checks, and returns the index of their last change.
func WatchNodes(tx *state.Tx) uint64 { return tx.Changed(nodes.Name()) }

// ChangedNodes returns the sorted, lowercase names of the nodes whose own row, instances or checks have changed after a version.
// If complete is false, any node may have changed.
func ChangedNodes(tx *state.Tx, since state.Version) (names []string, complete bool) {
	for _, journal := range []struct {
		table           list.Table
		index           string
		parts, nodePart int // of a key
	}{{nodes, "id", 1, 0}, {instances, "service", 3, 1}, {checks, "id", 2, 0}} {
		keys, complete := journal.table.Changes(tx, journal.index, since)
		if !complete {
			return nil, false
		}
		for key := range keys {
			tx.Work().Count(fairqueue.LookupCost)
			parts := strings.Split(key, "\x00")
			if len(parts) != journal.parts+1 { // a name contains the separator
				return nil, false
			}
			names = append(names, parts[journal.nodePart])
		}
	}
	slices.Sort(names)
	return slices.Compact(names), true
}

// CountInstances counts the instances that a token may read, on the nodes that it may read. It watches nothing.
func CountInstances(tx *state.Tx, az acl.Authorizer) (count int) {
	if readsAllNodes(az) {
		for key, rows := range instances.Counts(tx, "names") {
			if isTag := strings.Contains(key, "\x00="); !isTag && az.Allow(acl.Service, key[:len(key)-1], acl.Read) {
				count += rows
			}
		}
		return count
	}
	for i := range instances.All(tx.Unwatched()) {
		if az.Allow(acl.Node, i.Node, acl.Read) && az.Allow(acl.Service, i.Service, acl.Read) {
			count++
		}
	}
	return count
}

// ServiceInstancesOn iterates over the instances of a service on a node, in order of ID.
func ServiceInstancesOn(tx *state.Tx, service, node string) iter.Seq[*Instance] {
	return instances.Prefix(tx, "service", state.FoldKey(service, node))
}

package catalog

import (
	"fmt"
	"iter"
	"reflect"
	"strings"

	"lictor/internal/state"
)

// SerfHealth is the ID of the check in which the leader records whether a node's agent is alive.
const SerfHealth = "serfHealth"

// FindNode returns the node with this name, or nil.
func FindNode(tx *state.Tx, name string) *Node { return nodes.Get(tx, state.FoldKey(name)) }

// HasNode reports whether a node with this name exists.
func HasNode(tx *state.Tx, name string) bool { return FindNode(tx, name) != nil }

// FindNodeByID returns the node with this ID, or nil.
func FindNodeByID(tx *state.Tx, id string) *Node {
	if id == "" {
		return nil
	}
	return nodes.First(tx, "uuid", state.FoldKey(id))
}

// same reports whether writing n over old would be a no-op. Nil and empty maps differ, because clients can see the difference.
func (n *Node) same(old *Node) bool {
	return old != nil && old.ID == n.ID && old.Node == n.Node && old.Address == n.Address &&
		old.Datacenter == n.Datacenter && old.PeerName == n.PeerName &&
		equalPointees(old.Locality, n.Locality) && reflect.DeepEqual(old.TaggedAddresses, n.TaggedAddresses) && reflect.DeepEqual(old.Meta, n.Meta)
}

// equalPointees reports whether a and b are both nil or point to equal values.
func equalPointees[T comparable](a, b *T) bool { return a == b || a != nil && b != nil && *a == *b }

// checkNameConflict returns an error if a live node with a different ID has n's name.
func (n *Node) checkNameConflict(tx *state.Tx) error {
	holder := FindNode(tx, n.Node)
	if n.ID == "" || holder == nil || holder.ID == "" || strings.EqualFold(holder.ID, n.ID) || !agentAlive(tx, holder) {
		return nil
	}
	return fmt.Errorf("Error while renaming Node ID: %q: Node name %s is reserved by node %s with name %s (%s)",
		n.ID, n.Node, holder.ID, holder.Node, holder.Address)
}

// agentAlive reports whether the node has a serfHealth check that is not critical.
func agentAlive(tx *state.Tx, n *Node) bool {
	c := FindCheck(tx, n.Node, SerfHealth)
	return c != nil && c.Status != Critical
}

// agentFailed reports whether the node has a critical serfHealth check. A node without an agent is neither alive nor failed.
func agentFailed(tx *state.Tx, n *Node) bool {
	c := FindCheck(tx, n.Node, SerfHealth)
	return c != nil && c.Status == Critical
}

// PutNode writes a node and returns the stored row. If its ID is stored under another name, that node is renamed and loses its
// instances and checks. PutNode fails without changes if the name belongs to another live node.
func PutNode(tx *state.Tx, n *Node) (*Node, error) {
	if err := n.checkNameConflict(tx); err != nil {
		return nil, err
	}
	old := FindNode(tx, n.Node)
	if renamed := FindNodeByID(tx, n.ID); renamed != nil && !strings.EqualFold(renamed.Node, n.Node) {
		RemoveNode(tx, renamed.Node)
		old = renamed
	}
	if n.same(old) {
		return old, nil
	}
	row := *n
	row.CreateIndex, row.ModifyIndex = tx.Index(), tx.Index()
	if old != nil {
		row.CreateIndex = old.CreateIndex
	}
	if !HasNode(tx, row.Node) {
		tx.Emit(&Change{Type: Registration, Node: row.Node})
	}
	nodes.Insert(tx, &row)
	touch(tx, nodeIndex, row.Node)
	touchServicesOn(tx, row.Node)
	dropForeignMaintenance(tx, &row)
	restoreMaintenance(tx, row.Node, "")
	return &row, nil
}

// RemoveNode removes a node with its instances and checks, if it exists, and emits NodeRemoved.
func RemoveNode(tx *state.Tx, name string) {
	n := FindNode(tx, name)
	if n == nil {
		return
	}
	for i := range instances.Prefix(tx, "id", state.FoldKey(name)) {
		removeInstance(tx, i)
	}
	for c := range checks.Prefix(tx, "id", state.FoldKey(name)) {
		removeCheck(tx, c)
	}
	nodes.Delete(tx, n)
	for _, kind := range []string{nodeIndex, onNodeIndex, nodeChecksIndex} {
		tx.RemoveIndex(kind + strings.ToLower(name))
	}
	tx.Emit(&Change{Type: Deregistration, Node: n.Node})
	tx.Emit(NodeRemoved{Node: n.Node})
}

// touchServicesOn advances the query indexes of every service on a node.
func touchServicesOn(tx *state.Tx, node string) {
	for i := range instances.Prefix(tx, "id", state.FoldKey(node)) {
		i.touch(tx)
	}
}

// AllNodes iterates over all nodes, sorted by name.
func AllNodes(tx *state.Tx) iter.Seq[*Node] { return nodes.All(tx) }

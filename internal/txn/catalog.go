package txn

import (
	"fmt"

	"lictor/catalog"
)

// errMissingNode is the error for a write to a node that does not exist.
func errMissingNode(node string) error {
	return fmt.Errorf("Missing node registration: node %.256q is not in the catalog", node)
}

// casFails reports whether a check-and-set fails. An expected index of 0 requires that the row does not exist.
func casFails(exists bool, current, expected uint64) bool {
	if !exists {
		return expected != 0
	}
	return current != expected
}

// applyNode applies a validated node operation.
func (r *runner) applyNode(op *NodeOp) error {
	name, want := op.Node.Node, op.Node.ModifyIndex
	old := catalog.FindNode(r.tx, name)
	var current uint64
	if old != nil {
		current = old.ModifyIndex
	}
	switch op.Verb {
	case Get:
		if old == nil {
			return fmt.Errorf("node %q doesn't exist", name)
		}
		r.results = append(r.results, Result{Node: old})
		return nil
	case CAS:
		if casFails(old != nil, current, want) {
			return fmt.Errorf("failed to set node %q, index is stale", name)
		}
	case DeleteCAS:
		if old == nil || current != want {
			return fmt.Errorf("failed to delete node %q, index is stale", name)
		}
	}
	if op.Verb == Delete || op.Verb == DeleteCAS {
		catalog.RemoveNode(r.tx, name)
		return nil
	}
	row, err := catalog.PutNode(r.tx, &op.Node)
	if err == nil {
		r.results = append(r.results, Result{Node: row})
	}
	return err
}

// applyService applies a validated service operation.
func (r *runner) applyService(op *ServiceOp) error {
	id, want := op.Service.ID, op.Service.ModifyIndex
	old := catalog.FindInstance(r.tx, op.Node, id)
	var current uint64
	if old != nil {
		current = old.ModifyIndex
	}
	switch op.Verb {
	case Get:
		if old == nil {
			return fmt.Errorf("service %q on node %q doesn't exist", id, op.Node)
		}
		r.results = append(r.results, Result{Service: old})
		return nil
	case CAS:
		if casFails(old != nil, current, want) {
			return fmt.Errorf("failed to set service %q on node %q, index is stale", id, op.Node)
		}
	case DeleteCAS:
		if old == nil || current != want {
			return fmt.Errorf("failed to delete service %q on node %q, index is stale", id, op.Node)
		}
	}
	if op.Verb == Delete || op.Verb == DeleteCAS {
		catalog.RemoveInstance(r.tx, op.Node, id)
		return nil
	}
	node := catalog.FindNode(r.tx, op.Node)
	if node == nil {
		return errMissingNode(op.Node)
	}
	r.results = append(r.results, Result{Service: catalog.PutInstance(r.tx, node.Node, &op.Service)})
	return nil
}

// applyCheck applies a validated check operation.
func (r *runner) applyCheck(op *CheckOp) error {
	c := &op.Check
	old := catalog.FindCheck(r.tx, c.Node, c.CheckID)
	var current uint64
	if old != nil {
		current = old.ModifyIndex
	}
	switch op.Verb {
	case Get:
		if old == nil {
			return fmt.Errorf("check %q on node %q doesn't exist", c.CheckID, c.Node)
		}
		r.results = append(r.results, Result{Check: old})
		return nil
	case CAS:
		if casFails(old != nil, current, c.ModifyIndex) {
			return fmt.Errorf("failed to set check %q on node %q, index is stale", c.CheckID, c.Node)
		}
	case DeleteCAS:
		if old == nil || current != c.ModifyIndex {
			return fmt.Errorf("failed to delete check %q on node %q, index is stale", c.CheckID, c.Node)
		}
	}
	if op.Verb == Delete || op.Verb == DeleteCAS {
		catalog.RemoveCheck(r.tx, c.Node, c.CheckID)
		return nil
	}
	return r.putCheck(c)
}

func (r *runner) putCheck(c *catalog.Check) error {
	node := catalog.FindNode(r.tx, c.Node)
	if node == nil {
		return errMissingNode(c.Node)
	}
	if c.ServiceID != "" && catalog.FindInstance(r.tx, node.Node, c.ServiceID) == nil {
		return fmt.Errorf("Missing service registration: node %q has no service with ID %.256q", node.Node, c.ServiceID)
	}
	r.results = append(r.results, Result{Check: catalog.PutCheck(r.tx, node.Node, c)})
	return nil
}

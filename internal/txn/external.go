package txn

import (
	"cmp"
	"slices"
	"strings"

	"lictor/catalog"
)

// protectExternalChecks applies catalog.ExternalWrites to a transaction, which need not be valid yet.
func (s *Service) protectExternalChecks(ops Ops) {
	if !slices.ContainsFunc(ops, func(op Op) bool { return op.Node != nil || op.Check != nil }) {
		return
	}
	w := s.Catalog.ExternalWrites()
	for i := range ops {
		switch op := &ops[i]; {
		case op.KV != nil: // takes precedence, as in prepare
		case op.Node != nil && sets(op.Node.Verb):
			n := &op.Node.Node
			n.Meta = w.SetNode(n.Node, n.Meta, ops.checksSetOn(n.Node))
		case op.Node != nil && deletes(op.Node.Verb):
			w.RemoveNode(op.Node.Node.Node)
		case op.Service != nil && deletes(op.Service.Verb):
			w.RemoveInstance(op.Service.Node, cmp.Or(op.Service.Service.ID, op.Service.Service.Service))
		case op.Check != nil && op.Check.Verb == Set:
			w.SetCheck(op.Check.Check.Node, &op.Check.Check)
		case op.Check != nil && op.Check.Verb == CAS:
			w.KeepCheck(op.Check.Check.Node, &op.Check.Check)
		case op.Check != nil && deletes(op.Check.Verb):
			w.RemoveCheck(op.Check.Check.Node, op.Check.Check.CheckID)
		}
	}
}

// checksSetOn returns the checks that the transaction writes to a node.
func (ops Ops) checksSetOn(node string) (checks []*catalog.Check) {
	for i := range ops {
		if op := ops[i].Check; op != nil && sets(op.Verb) && strings.EqualFold(op.Check.Node, node) {
			checks = append(checks, &op.Check)
		}
	}
	return checks
}

func sets(verb string) bool    { return verb == Set || verb == CAS }
func deletes(verb string) bool { return verb == Delete || verb == DeleteCAS }

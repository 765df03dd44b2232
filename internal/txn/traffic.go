package txn

import (
	"lictor/catalog"
	"lictor/internal/rpc"
	"lictor/internal/session"
	"lictor/internal/state"
	"lictor/kv"
)

// Subject returns the first key and the first service; see rpc.Subject.
func (ops Ops) Subject() (s rpc.Subject) {
	for _, op := range ops {
		if op.KV != nil && !s.HasKey {
			s.Key, s.HasKey = op.KV.Key, true
		}
		if op.Service != nil && s.Service == "" {
			s.Service = op.Service.Service.Service
		}
	}
	return s
}

// Subject returns the subject of the operations.
func (r *Read) Subject() rpc.Subject { return r.Ops.Subject() }

// Classify implements quota.Classifier.
func (r *Read) Classify(tx *state.Tx) (rpc.Class, string) { return r.Ops.Classify(tx) }

// Classify implements quota.Classifier. A transaction is a withdrawal or a lock watch if all its operations are.
func (ops Ops) Classify(tx *state.Tx) (rpc.Class, string) {
	var subject string
	withdraws, mixed := false, len(ops) == 0
	for _, op := range ops {
		switch class, s := op.classify(tx); class {
		case rpc.ClassLockWatch:
		case rpc.ClassWithdrawal:
			withdraws, subject = true, s
		default:
			mixed = true
		}
	}
	switch {
	case withdraws && mixed:
		return rpc.ClassMixedWithdrawal, ""
	case withdraws:
		return rpc.ClassWithdrawal, subject
	case mixed:
		return rpc.ClassTenant, ""
	}
	return rpc.ClassLockWatch, ""
}

// classify returns the class of the request that does the same as op.
func (op Op) classify(tx *state.Tx) (rpc.Class, string) {
	switch {
	case op.KV != nil:
		return op.KV.classify(tx)
	case op.Node != nil:
		if isDelete(op.Node.Verb) {
			return (&catalog.Deregister{Node: op.Node.Node.Node}).Classify(tx)
		}
	case op.Service != nil:
		if isDelete(op.Service.Verb) && op.Service.Service.ID != "" {
			return (&catalog.Deregister{Node: op.Service.Node, ServiceID: op.Service.Service.ID}).Classify(tx)
		}
	case op.Check != nil:
		if op.Check.Verb == Set || op.Check.Verb == CAS {
			return (&catalog.Register{Node: op.Check.Check.Node, Check: &op.Check.Check, SkipNodeUpdate: true}).Classify(tx)
		}
	case op.Session != nil:
		if isDelete(op.Session.Verb) {
			return (&session.Destroy{IDs: []string{op.Session.Session.ID}}).Classify(tx)
		}
	}
	return rpc.ClassTenant, ""
}

func (op *KVOp) classify(tx *state.Tx) (rpc.Class, string) {
	switch op.Verb {
	case Get, CheckSession, CheckIndex:
		return kv.Get{Key: op.Key}.Classify(tx)
	case Unlock:
		return (&session.Lock{Key: op.Key, Session: op.Session, Release: true}).Classify(tx)
	case Delete, DeleteCAS:
		return (&kv.Delete{Key: op.Key}).Classify(tx)
	}
	return rpc.ClassTenant, ""
}

func isDelete(verb string) bool { return verb == Delete || verb == DeleteCAS }

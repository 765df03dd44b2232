package txn

import (
	"cmp"
	"slices"

	"lictor/catalog"
	"lictor/internal/acl"
)

// skipUnreadable replaces each get that the token may not make with an empty operation, because Consul omits its result. A
// missing row is skipped like a hidden one. In a write, a get is a guard and cannot be skipped.
func (s *Service) skipUnreadable(az acl.Authorizer, ops Ops) (_ Ops, skipped bool) {
	ops = slices.Clone(ops)
	for i := range ops {
		if op := &ops[i]; op.gets() && s.prepare(op, ops[:i]) == nil && s.authorize(az, op, nil) != nil {
			ops[i], skipped = Op{}, true
		}
	}
	return ops, skipped
}

// gets reports whether the operation only returns one row, as opposed to checking a condition.
func (op *Op) gets() bool {
	if op.KV != nil {
		return op.KV.Verb == Get || op.KV.Verb == GetOrEmpty
	}
	return op.readOnly()
}

// skipFinishedDeletes empties each delete of a missing instance or check that service:write on the named service would
// allow, so that a token without node:write can repeat it. Left in the transaction, it could delete a row of another
// service that is registered in the meantime.
func (s *Service) skipFinishedDeletes(az acl.Authorizer, ops Ops) {
	for i := range ops {
		op := &ops[i]
		service, missing := s.deletesMissing(op, ops[:i])
		if missing && service != "" && az.Allow(acl.Service, service, acl.Write) && s.prepare(op, ops[:i]) == nil && s.authorize(az, op, nil) != nil {
			ops[i] = Op{}
		}
	}
}

// deletesMissing reports whether op deletes an instance or check that is neither stored nor written by an earlier operation,
// and returns the service that op names.
func (s *Service) deletesMissing(op *Op, earlier Ops) (service string, missing bool) {
	tx := s.Log.DB().ReadUnwatched()
	switch {
	case op.KV != nil || op.Node != nil:
	case op.Service != nil:
		name := nameOf(op.Service.Node, cmp.Or(op.Service.Service.ID, op.Service.Service.Service))
		return op.Service.Service.Service, op.Service.Verb == Delete && catalog.FindInstance(tx, name.node, name.id) == nil &&
			!slices.ContainsFunc(earlier, func(o Op) bool {
				return o.Service != nil && nameOf(o.Service.Node, cmp.Or(o.Service.Service.ID, o.Service.Service.Service)) == name
			})
	case op.Check != nil:
		name := nameOf(op.Check.Check.Node, op.Check.Check.CheckID)
		return op.Check.Check.ServiceName, op.Check.Verb == Delete && catalog.FindCheck(tx, name.node, name.id) == nil &&
			!slices.ContainsFunc(earlier, func(o Op) bool {
				return o.Check != nil && nameOf(o.Check.Check.Node, cmp.Or(o.Check.Check.CheckID, o.Check.Check.Name)) == name
			})
	}
	return "", false
}

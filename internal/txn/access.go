package txn

import (
	"cmp"
	"strings"

	"lictor/catalog"
	"lictor/internal/acl"
	"lictor/internal/rpc"
	"lictor/internal/session"
	"lictor/kv"
)

// validateAndAuthorize validates each operation, sets its defaults and checks the permissions that it would need outside a
// transaction. It returns an error for each rejected operation.
func (s *Service) validateAndAuthorize(az acl.Authorizer, ops Ops) []OpError {
	var errs []OpError
	written := writtenInstances(ops)
	for i := range ops {
		err := s.prepare(&ops[i], ops[:i])
		if err == nil {
			err = s.authorize(az, &ops[i], written)
		}
		if err != nil {
			errs = append(errs, newOpError(i, err))
		}
	}
	return errs
}

var (
	errMissingKey     = rpc.Errorf(rpc.Invalid, "Must provide key")
	errNodeNotGiven   = rpc.Errorf(rpc.Invalid, "Must provide node")
	errSessionMissing = rpc.Errorf(rpc.Invalid, "Must provide session")
)

// prepare validates an operation and sets its defaults. earlier holds the operations before it.
func (s *Service) prepare(op *Op, earlier Ops) error {
	switch {
	case op.KV != nil:
		return op.KV.prepare()
	case op.Node != nil:
		return s.prepareNode(op.Node, earlier)
	case op.Service != nil:
		return op.Service.prepare()
	case op.Check != nil:
		return op.Check.prepare()
	case op.Session != nil:
		return op.Session.prepare()
	}
	return nil
}

func (op *KVOp) prepare() error {
	if op.Key == "" && op.Verb != DeleteTree { // an empty prefix deletes all keys
		return errMissingKey
	}
	if err := kv.CheckTTL(op.TTL); err != nil {
		return err
	}
	op.Session = session.NormalizeID(op.Session)
	switch op.Verb {
	case Set, CAS, Lock, Unlock, Get, GetOrEmpty, GetTree, CheckIndex, CheckSession, CheckNotExists, Delete, DeleteTree, DeleteCAS:
		return nil
	}
	return rpc.Errorf(rpc.Invalid, "unknown KV operation: %s", op.Verb)
}

// validateCatalogVerb checks the verb of a node, service or check operation.
func validateCatalogVerb(kind, verb string) error {
	switch verb {
	case Set, CAS, Get, Delete, DeleteCAS:
		return nil
	}
	return rpc.Errorf(rpc.Invalid, "unknown %s operation: %s", kind, verb)
}

// nodeNameAfter returns the name of the node that has this ID once ops have run, or "". The ID is resolved before the
// transaction is logged because ACLs and Apply both work on names.
func (s *Service) nodeNameAfter(ops Ops, id string) (name string) {
	if stored := catalog.FindNodeByID(s.Log.DB().ReadUnwatched(), id); stored != nil {
		name = stored.Node
	}
	for i := range ops {
		switch op := ops[i].Node; {
		case op == nil || op.Verb == Get:
		case (op.Verb == Set || op.Verb == CAS) && strings.EqualFold(op.Node.ID, id):
			name = op.Node.Node
		case strings.EqualFold(op.Node.Node, name): // deleted, or replaced by a node with another ID
			name = ""
		}
	}
	return name
}

func (s *Service) prepareNode(op *NodeOp, earlier Ops) error {
	n := &op.Node
	if op.Verb == Get && n.ID != "" { // the ID takes precedence over the name
		if name := s.nodeNameAfter(earlier, n.ID); name != "" {
			n.Node = name
		} else if n.Node == "" {
			return rpc.Errorf(rpc.Invalid, "node %q doesn't exist", n.ID)
		}
	}
	if n.Node == "" {
		return errNodeNotGiven
	}
	if err := catalog.ValidateNodeID(n.ID); err != nil {
		return rpc.Errorf(rpc.Invalid, "Bad node ID: %v", err)
	}
	if n.PeerName != "" {
		return catalog.ErrPeerName
	}
	if n.Datacenter == "" {
		n.Datacenter = s.Catalog.Datacenter
	}
	if err := catalog.RejectNUL(n.Node, n.ID); err != nil {
		return err
	}
	return validateCatalogVerb("node", op.Verb)
}

func (op *ServiceOp) prepare() error {
	if err := validateCatalogVerb("service", op.Verb); err != nil {
		return err
	}
	if op.Verb != Get {
		if err := op.Service.Prepare(op.Node); err != nil {
			return err
		}
	}
	return catalog.RejectNUL(op.Node, op.Service.ID)
}

func (op *CheckOp) prepare() error {
	if err := validateCatalogVerb("check", op.Verb); err != nil {
		return err
	}
	if op.Verb == Set || op.Verb == CAS {
		if err := op.Check.Prepare(op.Check.Node); err != nil {
			return err
		}
	}
	return catalog.RejectNUL(op.Check.Node, op.Check.CheckID)
}

func (op *SessionOp) prepare() error {
	if op.Verb != Delete {
		return rpc.Errorf(rpc.Invalid, "unknown session operation: %s", op.Verb)
	}
	if op.Session.ID == "" {
		return errSessionMissing
	}
	op.Session.ID = session.NormalizeID(op.Session.ID)
	return nil
}

// An instanceName is the case-insensitive key of an instance or check.
type instanceName struct{ node, id string }

func nameOf(node, id string) instanceName {
	return instanceName{strings.ToLower(node), strings.ToLower(id)}
}

// writtenInstances returns the instances that a transaction writes, to authorize checks that refer to them. It returns nil if there
// are no check operations.
func writtenInstances(ops Ops) map[instanceName]*catalog.Instance {
	var written map[instanceName]*catalog.Instance
	for i := range ops {
		if ops[i].Check != nil {
			written = map[instanceName]*catalog.Instance{}
			break
		}
	}
	for i := range ops {
		if op := ops[i].Service; written != nil && op != nil && (op.Verb == Set || op.Verb == CAS) {
			written[nameOf(op.Node, op.Service.ID)] = &op.Service
		}
	}
	return written
}

// authorize checks the permissions for one operation. written is the result of writtenInstances.
func (s *Service) authorize(az acl.Authorizer, op *Op, written map[instanceName]*catalog.Instance) error {
	switch {
	case op.KV != nil:
		return op.KV.authorize(az)
	case op.Node != nil:
		return s.authorizeNode(az, op.Node)
	case op.Service != nil:
		return s.authorizeService(az, op.Service)
	case op.Check != nil:
		return s.authorizeCheck(az, op.Check, written)
	case op.Session != nil:
		if old := session.Find(s.Log.DB().ReadUnwatched(), op.Session.Session.ID); old != nil {
			return old.RequireWrite(az)
		}
	}
	return nil
}

func (op *KVOp) authorize(az acl.Authorizer) error {
	switch op.Verb {
	case GetTree: // the results are filtered instead
		return nil
	case Get, GetOrEmpty, CheckIndex, CheckSession, CheckNotExists:
		return acl.Require(az, acl.Key, op.Key, acl.Read)
	case DeleteTree:
		return acl.Require(az, acl.Key, op.Key, acl.WritePrefix)
	}
	return acl.Require(az, acl.Key, op.Key, acl.Write)
}

func (s *Service) authorizeNode(az acl.Authorizer, op *NodeOp) error {
	n := &op.Node
	switch op.Verb {
	case Get:
		return acl.Require(az, acl.Node, n.Node, acl.Read)
	case Set, CAS:
		if err := acl.Require(az, acl.Node, n.Node, acl.Write); err != nil { // required even if the node would not change
			return err
		}
		return s.Catalog.AuthorizeRegister(az, &catalog.Register{ID: n.ID, Node: n.Node, Address: n.Address, Datacenter: n.Datacenter,
			TaggedAddresses: n.TaggedAddresses, NodeMeta: n.Meta, PeerName: n.PeerName, Locality: n.Locality})
	}
	return s.Catalog.AuthorizeDeregister(az, &catalog.Deregister{Node: n.Node})
}

func (s *Service) authorizeService(az acl.Authorizer, op *ServiceOp) error {
	switch op.Verb {
	case Get:
		old := catalog.FindInstance(s.Log.DB().ReadUnwatched(), op.Node, op.Service.ID)
		if old == nil {
			return authorizeMissingRow(az, op.Node, cmp.Or(op.Service.Service, op.Service.ID))
		}
		return acl.Require(az, acl.Service, old.Service, acl.Read)
	case Set, CAS:
		return s.Catalog.AuthorizeRegister(az, s.registration(op.Node, &op.Service))
	}
	if old := catalog.FindInstance(s.Log.DB().ReadUnwatched(), op.Node, op.Service.ID); old != nil {
		return acl.Require(az, acl.Service, old.Service, acl.Write) // unlike in /v1/catalog/deregister, node:write is not enough
	}
	return s.Catalog.AuthorizeDeregister(az, &catalog.Deregister{Node: op.Node, ServiceID: op.Service.ID})
}

// authorizeMissingRow allows a token to learn that a row is missing if it can read the node or the named service.
func authorizeMissingRow(az acl.Authorizer, node, service string) error {
	if service != "" && az.Allow(acl.Service, service, acl.Read) {
		return nil
	}
	return acl.Require(az, acl.Node, node, acl.Read)
}

func (s *Service) authorizeCheck(az acl.Authorizer, op *CheckOp, written map[instanceName]*catalog.Instance) error {
	c := &op.Check
	switch op.Verb {
	case Get:
		old := catalog.FindCheck(s.Log.DB().ReadUnwatched(), c.Node, c.CheckID)
		if old == nil {
			return authorizeMissingRow(az, c.Node, c.ServiceName)
		}
		if old.ServiceName == "" {
			return acl.Require(az, acl.Node, c.Node, acl.Read)
		}
		return acl.Require(az, acl.Service, old.ServiceName, acl.Read)
	case Set, CAS:
		r := s.registration(c.Node, nil)
		if c.ServiceID != "" {
			r.Service = written[nameOf(c.Node, c.ServiceID)]
		}
		r.Checks = []*catalog.Check{c}
		return s.Catalog.AuthorizeRegister(az, r)
	}
	if old := catalog.FindCheck(s.Log.DB().ReadUnwatched(), c.Node, c.CheckID); old != nil && old.ServiceName != "" {
		return acl.Require(az, acl.Service, old.ServiceName, acl.Write)
	}
	return s.Catalog.AuthorizeDeregister(az, &catalog.Deregister{Node: c.Node, CheckID: c.CheckID})
}

package catalog

import (
	"cmp"
	"context"
	"fmt"
	"strings"
	"time"

	"lictor/internal/acl"
	"lictor/internal/rpc"
	"lictor/internal/state"
)

// The catalog write RPCs. Both return true on success.
var (
	RegisterMethod   = rpc.Method[Register, bool]{Name: "Catalog.Register"}
	DeregisterMethod = rpc.Method[Deregister, bool]{Name: "Catalog.Deregister"}
)

// A Service serves the catalog RPCs and queries on a server.
type Service struct {
	Log        state.Log
	Datacenter string // default for nodes that are registered without one
	// Distance estimates the round-trip time between two nodes; ok is false if it is unknown. Nil disables sorting by distance.
	Distance func(tx *state.Tx, a, b string) (rtt time.Duration, ok bool)
	// WatchCoordinates watches all that Distance reads. It may be nil if distances never change.
	WatchCoordinates func(tx *state.Tx) uint64

	Gateways Gateways      // may be nil
	Central  CentralConfig // may be nil
	Agents   Agents        // nil means that there are none
	// StrictPermissions is acl.enable_strict_permissions.
	StrictPermissions bool
	// RunsExternalChecks reports whether any server has external_checks enabled. Nil means that none has.
	RunsExternalChecks func() bool
}

// Register serves RegisterMethod. It needs no node:write to repeat a node unchanged.
func (s *Service) Register(ctx context.Context, az acl.Authorizer, r *Register) (bool, error) {
	s.protectExternalChecks(r)
	if err := s.AuthorizeRegister(az, r); err != nil {
		return false, err
	}
	s.keepExternalStatus(r)
	if err := s.prepare(r); err != nil {
		return false, err
	}
	s.keepNodeSpelling(r)
	_, err := s.Log.Apply(ctx, r)
	return err == nil, err
}

// keepNodeSpelling uses the stored node name if the registration would change only its letter case. It rewrites the
// request rather than the result of Apply, so that servers of all versions store the same row.
func (s *Service) keepNodeSpelling(r *Register) {
	old := FindNode(s.Log.DB().ReadUnwatched(), r.Node)
	if old == nil || old.Node == r.Node {
		return
	}
	n := r.node()
	if n.Node = old.Node; n.same(old) {
		r.Node = old.Node
	}
}

// AuthorizeRegister checks the permissions for a registration:
//   - node:write, unless the node is unchanged;
//   - node:write on the node's previous name or spelling, unless its agent has failed and may be rejoining under the new one;
//   - write permission for the instance and each check;
//   - with StrictPermissions, node:write also on a failed node, and mesh:write for a new Override;
//   - permission to deregister a check that moves to another instance, or between an instance and the node.
//
// It does not validate the request; prepare does.
func (s *Service) AuthorizeRegister(az acl.Authorizer, r *Register) error {
	tx := s.Log.DB().ReadUnwatched()
	old := FindNode(tx, r.Node)
	unchanged := old != nil && (r.SkipNodeUpdate || s.withDefaultDatacenter(r.node()).same(old))
	if !unchanged {
		if err := acl.Require(az, acl.Node, r.Node, acl.Write); err != nil {
			return err
		}
		for _, previous := range []*Node{old, FindNodeByID(tx, r.ID)} { // the stored name may differ in case, or entirely
			if previous == nil || previous.Node == r.Node {
				continue
			}
			if agentFailed(tx, previous) && !s.StrictPermissions {
				continue
			}
			if err := acl.Require(az, acl.Node, previous.Node, acl.Write); err != nil {
				return err
			}
		}
	}
	if r.Service != nil {
		if err := s.authorizeInstance(tx, az, r.Node, r.Service); err != nil {
			return err
		}
	}
	for _, c := range append([]*Check{r.Check}, r.Checks...) {
		if c == nil {
			continue
		}
		if err := authorizeCheck(tx, az, r, c); err != nil {
			return err
		}
		if old := FindCheck(tx, r.Node, cmp.Or(c.CheckID, c.Name)); old != nil && !strings.EqualFold(old.ServiceID, c.ServiceID) {
			if err := s.AuthorizeDeregister(az, &Deregister{Node: r.Node, CheckID: old.CheckID}); err != nil {
				return err
			}
		}
	}
	return nil
}

// authorizeInstance requires service:write on the instance's service, its mesh destination, and the service of the instance that it
// replaces.
func (s *Service) authorizeInstance(tx *state.Tx, az acl.Authorizer, node string, i *Instance) error {
	if err := acl.Require(az, acl.Service, i.Service, acl.Write); err != nil {
		return err
	}
	if destination := i.Destination(); destination != "" {
		if err := acl.Require(az, acl.Service, destination, acl.Write); err != nil {
			return err
		}
	}
	old := FindInstance(tx, node, cmp.Or(i.ID, i.Service))
	if old != nil && old.Service != i.Service {
		if err := acl.Require(az, acl.Service, old.Service, acl.Write); err != nil {
			return err
		}
	}
	if s.StrictPermissions {
		return s.authorizeInstanceOverrides(tx, az, old, i)
	}
	return nil
}

// authorizeCheck requires service:write on the check's service, or node:write if it has no known service.
func authorizeCheck(tx *state.Tx, az acl.Authorizer, r *Register, c *Check) error {
	if c.ServiceID == "" {
		return acl.Require(az, acl.Node, r.Node, acl.Write)
	}
	if r.Service != nil && c.ServiceID == cmp.Or(r.Service.ID, r.Service.Service) {
		return nil // already checked by authorizeInstance
	}
	if instance := FindInstance(tx, r.Node, c.ServiceID); instance != nil {
		return acl.Require(az, acl.Service, instance.Service, acl.Write)
	}
	return acl.Require(az, acl.Node, r.Node, acl.Write)
}

func (s *Service) withDefaultDatacenter(n *Node) *Node {
	if n.Datacenter == "" {
		n.Datacenter = s.Datacenter
	}
	return n
}

// Deregister serves DeregisterMethod. It requires node:write, or service:write to remove an instance or service check.
func (s *Service) Deregister(ctx context.Context, az acl.Authorizer, d *Deregister) (bool, error) {
	if err := s.AuthorizeDeregister(az, d); err != nil {
		return false, err
	}
	switch {
	case d.PeerName != "":
		return false, errPeerDeregister
	case d.Node == "":
		return false, errMissingNode
	}
	_, err := s.Log.Apply(ctx, d)
	return err == nil, err
}

// AuthorizeDeregister checks the permissions for Deregister.
func (s *Service) AuthorizeDeregister(az acl.Authorizer, d *Deregister) error {
	tx := s.Log.DB().ReadUnwatched()
	node := d.Node
	if n := FindNode(tx, node); n != nil {
		node = n.Node // ACL rules are case-sensitive, so use the stored name
	}
	if az.Allow(acl.Node, node, acl.Write) {
		return nil
	}
	service := ""
	if d.ServiceID != "" {
		if i := FindInstance(tx, d.Node, d.ServiceID); i != nil {
			service = i.Service
		}
	} else if d.CheckID != "" {
		if c := FindCheck(tx, d.Node, d.CheckID); c != nil {
			service = c.ServiceName
		}
	}
	if service != "" {
		return acl.Require(az, acl.Service, service, acl.Write)
	}
	return acl.Require(az, acl.Node, node, acl.Write)
}

// Validation errors. Their texts match Consul's.
var (
	errMissingNode    = rpc.Errorf(rpc.Internal, "Must provide node")
	errMissingAddress = rpc.Errorf(rpc.Internal, "Must provide address if SkipNodeUpdate is not set")
	errMissingService = rpc.Errorf(rpc.Internal, "Must provide service name (Service.Service)")
	errNoCheckID      = rpc.Errorf(rpc.Internal, "failed inserting check: a check needs a CheckID or a Name")
	errOnlyServiceID  = rpc.Errorf(rpc.Internal, "Must provide service name (Service.Service) when service ID is provided")
	errServiceAddress = rpc.Errorf(rpc.Internal, "Invalid service address")
	errPeerDeregister = rpc.Errorf(rpc.Internal, "cannot deregister requests with PeerName in them")

	// ErrPeerName rejects a registration on behalf of a cluster peer, which would overwrite local rows.
	ErrPeerName = rpc.Errorf(rpc.Internal, "cannot register requests with PeerName in them")
)

// prepare validates a registration and sets its defaults.
func (s *Service) prepare(r *Register) error {
	switch {
	case r.PeerName != "":
		return ErrPeerName
	case r.Node == "":
		return errMissingNode
	case r.Address == "" && !r.SkipNodeUpdate:
		return errMissingAddress
	}
	if err := ValidateNodeID(r.ID); err != nil {
		return rpc.Errorf(rpc.Internal, "Bad node ID: %v", err)
	}
	if r.Datacenter == "" {
		r.Datacenter = s.Datacenter
	}
	if r.Service != nil {
		if err := r.Service.Prepare(r.Node); err != nil {
			return err
		}
	}
	if r.Check != nil {
		r.Checks, r.Check = append(r.Checks, r.Check), nil
	}
	for _, c := range r.Checks {
		if err := c.Prepare(r.Node); err != nil {
			return err
		}
	}
	return RejectNUL(r.Node, r.ID)
}

// Prepare validates an instance for registration on a node and sets its defaults.
func (i *Instance) Prepare(node string) error {
	switch {
	case i.PeerName != "":
		return ErrPeerName
	case i.Service == "" && i.ID == "":
		return errMissingService
	case i.Service == "":
		return errOnlyServiceID
	case isUnspecifiedAddress(i.Address):
		return errServiceAddress
	case i.ID == "":
		i.ID = i.Service
	}
	if err := validateMeta(i.Kind, i.Meta); err != nil {
		return rpc.Errorf(rpc.Internal, "failed inserting service: Invalid Service Meta for node %s and serviceID %s: %v", node, i.ID, err)
	}
	if err := i.ValidatePorts(); err != nil {
		return invalid("Invalid Ports: %v", err)
	}
	i.NormalizePorts()
	if err := i.validate(); err != nil {
		return rpc.Errorf(rpc.Internal, "%v", err)
	}
	if i.Weights == nil || i.Weights.validate() != nil { // Consul's client sends zeros for unset weights
		i.Weights = &Weights{Passing: 1, Warning: 1}
	}
	i.Proxy.dropEmptyFields()
	return RejectNUL(i.ID, i.Service, i.Kind, i.Address, i.Proxy.DestinationServiceName)
}

// Prepare validates a check for registration on a node and sets its defaults.
func (c *Check) Prepare(node string) error {
	if c == nil {
		return rpc.Errorf(rpc.Invalid, "A check may not be null")
	}
	if c.CheckID == "" {
		c.CheckID = c.Name
	}
	if c.CheckID == "" {
		return errNoCheckID // a check without an ID could not be deregistered
	}
	if c.PeerName != "" {
		return ErrPeerName
	}
	if c.Node == "" {
		c.Node = node
	}
	if !strings.EqualFold(c.Node, node) {
		return rpc.Errorf(rpc.Internal, "Node '%s' for check '%s' doesn't match register request node '%s'", c.Node, c.CheckID, node)
	}
	if c.Status == "" {
		c.Status = Critical
	}
	if c.Type == "" {
		c.Type = c.Definition.CheckDefinition().Type()
	}
	return RejectNUL(c.CheckID, c.ServiceID, c.Status)
}

// RejectNUL returns an error if a name contains NUL, which separates the parts of table keys.
func RejectNUL(names ...string) error {
	for _, n := range names {
		if strings.Contains(n, "\x00") {
			return rpc.Errorf(rpc.Invalid, "A name may not contain a NUL character: %q", n)
		}
	}
	return nil
}

// ValidateNodeID checks that a node ID is a UUID or empty.
func ValidateNodeID(id string) error {
	if id == "" {
		return nil
	}
	if len(id) != 36 {
		return fmt.Errorf("uuid string is wrong length")
	}
	for i, c := range []byte(id) {
		hyphen := i == 8 || i == 13 || i == 18 || i == 23
		hex := c >= '0' && c <= '9' || c >= 'a' && c <= 'f' || c >= 'A' && c <= 'F'
		if hyphen != (c == '-') || !hyphen && !hex {
			return fmt.Errorf("uuid is improperly formatted")
		}
	}
	return nil
}

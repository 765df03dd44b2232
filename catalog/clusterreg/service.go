package clusterreg

import (
	"context"
	"slices"
	"strings"

	"lictor/catalog"
	"lictor/internal/acl"
	"lictor/internal/rpc"
	"lictor/internal/state"
)

//msgp:ignore Service
//go:generate go tool msgp -o service_gen.go -tests=false -io=false

// The write RPCs. They return true on success, and need service:write on the instance's service and no permission on Node.
var (
	RegisterMethod   = rpc.Method[Register, bool]{Name: "ClusterRegistration.Register", Feature: "cluster registration"}
	DeregisterMethod = rpc.Method[Deregister, bool]{Name: "ClusterRegistration.Deregister", Feature: "cluster registration"}
	HeartbeatMethod  = rpc.Method[Heartbeat, bool]{Name: "ClusterRegistration.Heartbeat", Feature: "cluster registration"}
)

// Deregister names either an instance or a check to remove.
type Deregister struct{ ServiceID, CheckID string }

// Heartbeat sets the status and output of a TTL check and restarts its TTL.
type Heartbeat struct {
	CheckID, Status, Output string
	Agent                   string // node name of the agent that received it
}

// statusUnchanged in a Heartbeat restarts the TTL and ends the deregistration countdown, but keeps the status and output.
const statusUnchanged = "unchanged"

// A Service serves the RPCs and queries of cluster registration on a server.
type Service struct {
	Log      state.Log
	Catalog  *catalog.Service
	TTLs     *TTLs
	Restores *Restores
	// Duplicates tells the heartbeats of an instance from those of a refused duplicate.
	Duplicates *Duplicates
}

// Register serves RegisterMethod. It restarts the TTLs of the checks that it lists.
func (s *Service) Register(ctx context.Context, az acl.Authorizer, request *Register) (bool, error) {
	r := new(*request) // the caller may retry with the same request
	r.Checks, r.Takeover, r.Digest = slices.Clone(r.Checks), nil, ""
	if err := acl.Require(az, acl.Service, r.Instance.Service, acl.Write); err != nil {
		return false, err
	}
	if err := s.prepare(r); err != nil {
		return false, err
	}
	end, err := s.Restores.begin()
	if err != nil {
		return false, err
	}
	defer end()
	tx, err := s.read(ctx)
	if err != nil {
		return false, err
	}
	if err := s.prepareTags(ctx, tx, r); err != nil {
		return false, err
	}
	from := senderOf(ctx, az)
	if holder := r.holder(tx); holder != nil {
		err = s.takeOver(ctx, tx, r, holder, from)
	} else {
		_, err = s.Log.Apply(ctx, r)
	}
	if err != nil {
		return false, err
	}
	for _, c := range r.Checks {
		s.TTLs.registered(c.Row.CheckID)
	}
	if err := s.clearRestored(ctx, r.Instance.ID); err != nil {
		return false, err
	}
	s.Duplicates.registered(r, from)
	return true, nil
}

// prepare validates a registration and sets its defaults.
func (s *Service) prepare(r *Register) error {
	r.Datacenter = s.Catalog.Datacenter
	i := &r.Instance
	switch {
	case i.Address == "" && !r.ChecksOnly:
		return rpc.Errorf(rpc.Invalid, "Missing service address: with cluster_registration, an instance does not inherit the address of an agent")
	case i.Kind != "":
		return rpc.Errorf(rpc.Invalid, "A service of kind %q cannot be registered with the cluster, because it needs its own agent: define it in a configuration file", i.Kind)
	}
	if err := i.Prepare(Node); err != nil {
		return err
	}
	for n := range r.Checks {
		if err := s.prepareCheck(&r.Checks[n], i); err != nil {
			return err
		}
	}
	return nil
}

func (s *Service) prepareCheck(c *Check, i *catalog.Instance) error {
	d := c.Definition.Target.CheckDefinition()
	c.Row.ServiceID, c.Row.Type, c.Row.Definition = i.ID, d.Type(), catalog.CheckTarget{}
	if err := c.Row.Prepare(Node); err != nil {
		return err
	}
	id := c.Row.CheckID
	c.Definition.CheckID = id
	if err := d.Validate(); err != nil {
		return rpc.Errorf(rpc.Invalid, "Invalid check: %v", err)
	}
	switch {
	case !catalog.ValidStatus(c.Row.Status):
		return rpc.Errorf(rpc.Invalid, "Invalid check: check %q has the unknown status %q", id, c.Row.Status)
	case isReserved(id):
		return rpc.Errorf(rpc.Invalid, "Invalid check: the ID %q is reserved", id)
	case d.Type() == catalog.TypeTTL:
		return nil
	case !c.Definition.Target.IsNetworkCheck():
		return rpc.Errorf(rpc.Invalid, "Invalid check: check %q has type %s, which needs an agent: with cluster_registration, use a TTL, HTTP, TCP, UDP, gRPC or H2PING check", id, d.Type())
	case !s.Catalog.RunsExternalChecks():
		return rpc.Errorf(rpc.Invalid, "Invalid check: no server would run check %q: enable external_checks on the servers, or use a TTL check", id)
	}
	return nil
}

// isReserved reports whether a check ID has a meaning of its own in the catalog.
func isReserved(checkID string) bool {
	id := key(checkID)
	return id == key(catalog.SerfHealth) || id == catalog.NodeMaintenanceID ||
		strings.HasPrefix(id, catalog.ServiceMaintenancePrefix) || strings.HasPrefix(id, restoredPrefix)
}

// Deregister serves DeregisterMethod. Unlike the catalog's, it fails for an unknown ID.
func (s *Service) Deregister(ctx context.Context, az acl.Authorizer, d *Deregister) (bool, error) {
	end, err := s.Restores.begin()
	if err != nil {
		return false, err
	}
	defer end()
	tx, err := s.read(ctx)
	if err != nil {
		return false, err
	}
	if d.CheckID != "" {
		err = authorizeCheck(tx, az, d.CheckID)
	} else {
		err = authorizeInstance(tx, az, d.ServiceID)
	}
	if err != nil {
		return false, err
	}
	return s.Catalog.Deregister(ctx, az, &catalog.Deregister{Node: Node, ServiceID: d.ServiceID, CheckID: d.CheckID})
}

// Heartbeat serves HeartbeatMethod. It writes to Raft only if the status changed.
func (s *Service) Heartbeat(ctx context.Context, az acl.Authorizer, h *Heartbeat) (bool, error) {
	tx, err := s.read(ctx)
	if err != nil {
		return false, err
	}
	if err := authorizeCheck(tx, az, h.CheckID); err != nil {
		return false, err
	}
	if h.Status == "" || (h.Status != statusUnchanged && !catalog.ValidStatus(h.Status)) {
		return false, rpc.Errorf(rpc.Invalid, "Invalid check status: %q", h.Status)
	}
	if err := s.checkSender(ctx, tx, h.CheckID, senderOf(ctx, az)); err != nil {
		return false, err
	}
	err = s.TTLs.heartbeat(ctx, h)
	return err == nil, err
}

// read returns the current state. The barrier keeps a deposed leader from answering, above all with "not found".
func (s *Service) read(ctx context.Context) (*state.Tx, error) {
	if _, err := s.Log.ReadBarrier(ctx, state.ReadOptions{}); err != nil {
		return nil, err
	}
	return s.Log.DB().ReadUnwatched(), nil
}

func authorizeInstance(tx *state.Tx, az acl.Authorizer, id string) error {
	i := catalog.FindInstance(tx, Node, id)
	if i == nil {
		return rpc.Errorf(rpc.NotFound, "Unknown service ID %q. Ensure that the service ID is passed, not the service name.", id)
	}
	return acl.Require(az, acl.Service, i.Service, acl.Write)
}

func authorizeCheck(tx *state.Tx, az acl.Authorizer, id string) error {
	c := catalog.FindCheck(tx, Node, id)
	if c == nil || c.ServiceID == "" {
		return errUnknownCheck(id)
	}
	return acl.Require(az, acl.Service, c.ServiceName, acl.Write)
}

func errUnknownCheck(id string) error {
	return rpc.Errorf(rpc.NotFound, "Unknown check ID %q. Ensure that the check ID is passed, not the check name.", id)
}

// Package registry is the layer under the /v1/agent endpoints for services and checks. Local keeps registrations on this agent,
// Cluster keeps them on the servers, and Combined serves both on an agent with cluster_registration.
package registry

import (
	"context"
	"time"

	"lictor/catalog"
	"lictor/catalog/clusterreg"
	"lictor/internal/acl"
	"lictor/internal/rpc"
)

// A Registry holds services and their checks. Its methods authorize the request unless they say otherwise. Returned instances
// and checks are shared and must not be modified.
type Registry interface {
	Services
	Checks
}

// Services is the part of a Registry that deals with service instances.
type Services interface {
	// List returns at least the selected instances and checks. The caller must filter them by ACLs.
	List(ctx context.Context, r Request, s Selection) (Listing, error)
	// Service returns an instance. It is a blocking query if w says so.
	Service(ctx context.Context, r Request, id string, w Wait) (*catalog.Instance, error)
	// RegisterService adds or replaces a service and its checks. Other checks of the service remain unless replaceChecks is set.
	// The definition must be valid.
	RegisterService(ctx context.Context, r Request, d *catalog.ServiceDefinition, replaceChecks bool) error
	// DeregisterService removes a service and its checks.
	DeregisterService(ctx context.Context, r Request, id string) error
	// SetMaintenance enables or disables maintenance mode for a service.
	SetMaintenance(ctx context.Context, r Request, m Maintenance) error
}

// Checks is the part of a Registry that deals with single checks.
type Checks interface {
	// RegisterCheck validates a check, and adds or replaces it.
	RegisterCheck(ctx context.Context, r Request, d *catalog.CheckDefinition) error
	// DeregisterCheck removes a check.
	DeregisterCheck(ctx context.Context, r Request, id string) error
	// UpdateCheck sets the status and output of a TTL check and restarts its TTL.
	UpdateCheck(ctx context.Context, r Request, h Heartbeat) error
}

// A Request identifies the client of an operation.
type Request struct {
	Token      string // ACL token secret
	SavedToken string // the secret that Local saves with a registration; "" selects the agent's current default token
	Source     string // see rpc.Header.Source
	Diagnosis  bool   // see rpc.Header.Diagnosis
	// Authorizer resolves the token on this agent.
	Authorizer func() (acl.Authorizer, error)
}

// Resolved returns a copy of the request for a caller that has already resolved the token.
func (r Request) Resolved(az acl.Authorizer) Request {
	r.Authorizer = func() (acl.Authorizer, error) { return az, nil }
	return r
}

func (r Request) header() rpc.Header {
	return rpc.Header{Token: r.Token, Source: r.Source, Diagnosis: r.Diagnosis}
}

type (
	// A Selection says which instances and checks the caller of List needs.
	Selection = clusterreg.Selection
	// A Heartbeat is an update of a TTL check.
	Heartbeat = clusterreg.Heartbeat
)

// Wait makes a read block for as long as While returns true for the instance, but at most for Timeout. While is
// called for each version that is read, including the one that is returned.
type Wait struct {
	While   func(*catalog.Instance) bool
	Timeout time.Duration
	// BuiltinProxy says that the caller is the built-in proxy that runs the instance.
	BuiltinProxy bool
}

// Maintenance is a change of a service's maintenance mode.
type Maintenance struct {
	ServiceID  string
	Enable     bool
	Reason     string // "" selects the default text
	ExpectNode string // see CheckTargetNode; ignored for a cluster registration, which every agent serves
}

// RequireCheckAccess requires access to a check's service, or to the node if service is empty.
func RequireCheckAccess(az acl.Authorizer, node, service string, access acl.Access) error {
	if service != "" {
		return acl.Require(az, acl.Service, service, access)
	}
	return acl.Require(az, acl.Node, node, access)
}

// validateCheck validates a check that is registered by itself.
func validateCheck(d *catalog.CheckDefinition) error {
	switch {
	case d.Name == "":
		return rpc.Errorf(rpc.Invalid, "Missing check name")
	case !catalog.ValidStatus(d.Status):
		return rpc.Errorf(rpc.Invalid, "Bad check status")
	}
	if err := d.Validate(); err != nil {
		return rpc.Errorf(rpc.Invalid, "Invalid check: %v", err)
	}
	return nil
}

// errNoService is the error for reading a service that is not registered.
func errNoService(id string) error { return rpc.Errorf(rpc.NotFound, "unknown service ID: %s", id) }

// errUnknownService is the error for changing a service that is not registered.
func errUnknownService(id string) error {
	return rpc.Errorf(rpc.NotFound, "Unknown service ID %q. Ensure that the service ID is passed, not the service name.", id)
}

// errNoServiceForCheck is the error for a check of a service that is not registered.
func errNoServiceForCheck(id string) error {
	return rpc.Errorf(rpc.NotFound, "ServiceID %q does not exist", id)
}

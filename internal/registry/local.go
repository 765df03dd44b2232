package registry

import (
	"context"
	"maps"
	"strings"
	"time"

	"lictor/catalog"
	"lictor/internal/acl"
	"lictor/internal/rpc"
)

// LocalServices stores this agent's services; see agent/local. It does not authorize.
type LocalServices interface {
	// Services returns all instances by ID.
	Services() map[string]*catalog.Instance
	// Service returns an instance, or nil if it is not registered. The channel is closed when the instance changes or is removed.
	Service(id string) (instance *catalog.Instance, changed <-chan struct{})
	// ServiceHealth returns the instance with an ID or, if that is empty, those with a name, with their checks and the node's.
	ServiceHealth(id, name string) ([]*catalog.Instance, []*catalog.Check)
	// AffectedServices returns the services on which a registration needs write access: those that it adds, proxies, replaces or
	// takes checks from. An empty name stands for the node.
	AffectedServices(d *catalog.ServiceDefinition) ([]string, error)
	// RegisterService adds or replaces a service and its checks. token is the request's secret.
	RegisterService(ctx context.Context, d *catalog.ServiceDefinition, token string, replaceChecks bool) error
	// DeregisterService removes a service and its checks.
	DeregisterService(ctx context.Context, id string) error
	// SetServiceMaintenance enables or disables maintenance mode for a service.
	SetServiceMaintenance(ctx context.Context, id string, enable bool, reason, token string) error
}

// LocalCheckReader finds this agent's checks.
type LocalCheckReader interface {
	// Checks returns all checks by ID.
	Checks() map[string]*catalog.Check
	// CheckRow returns a check, or nil if it is not registered.
	CheckRow(id string) *catalog.Check
	// TakenChecks returns the checks whose ID the registration of d would take, in any letter case.
	TakenChecks(d *catalog.CheckDefinition) []*catalog.Check
	// Followers returns the IDs of the TTL checks that had this ID before another check took it.
	Followers(id string) []string
}

// LocalChecks stores and runs this agent's checks; see agent/local. It does not authorize.
type LocalChecks interface {
	LocalCheckReader
	// RegisterCheck adds or replaces a valid check. token is the request's secret.
	RegisterCheck(ctx context.Context, d *catalog.CheckDefinition, token string) error
	// DeregisterCheck removes a check.
	DeregisterCheck(ctx context.Context, id string) error
	// RecordHeartbeat sets the status and output of a TTL check.
	RecordHeartbeat(id, status, output string) error
	// AwaitHeartbeat waits a limited time until the catalog has the status of a check and of its Followers.
	AwaitHeartbeat(ctx context.Context, id string)
}

// Local is the Registry of this agent's own services and checks. This agent authorizes its requests.
type Local struct {
	Node              string // this agent's node name
	Services          LocalServices
	Checks            LocalChecks
	StrictPermissions bool // acl.enable_strict_permissions
	// TrackBuiltinProxy marks a sidecar in the catalog as run by a built-in proxy, until done is called. It may be nil.
	TrackBuiltinProxy func(id string) (done func())
}

// List implements Registry.
func (l *Local) List(_ context.Context, _ Request, s Selection) (Listing, error) {
	all := newListing()
	l.addTo(all, s)
	return all, nil
}

// addTo adds this agent's selected instances and checks to a listing. They replace instances with the same ID.
func (l *Local) addTo(all Listing, s Selection) {
	if s.ServiceID != "" || s.Service != "" {
		l.addHealth(all, s)
		return
	}
	if !s.SkipInstances {
		maps.Copy(all.Services, l.Services.Services())
	}
	if !s.SkipChecks {
		for _, c := range l.Checks.Checks() {
			all.addCheck(c)
		}
	}
}

// addHealth is addTo for one instance or service. Its cost does not depend on the other services.
func (l *Local) addHealth(all Listing, s Selection) {
	// An instance of another service also hides the cluster's instance with its ID.
	maps.DeleteFunc(all.Services, func(id string, _ *catalog.Instance) bool { return l.instance(id) != nil })
	instances, checks := l.Services.ServiceHealth(s.ServiceID, s.Service)
	for _, instance := range instances {
		all.Services[instance.ID] = instance
	}
	for _, c := range checks {
		all.addCheck(c)
	}
}

// instance returns an instance, or nil.
func (l *Local) instance(id string) *catalog.Instance {
	instance, _ := l.Services.Service(id)
	return instance
}

// Service implements Registry.
func (l *Local) Service(ctx context.Context, r Request, id string, w Wait) (*catalog.Instance, error) {
	ctx, cancel := context.WithDeadline(ctx, time.Now().Add(w.Timeout))
	defer cancel()
	for {
		az, err := r.Authorizer() // the token may have changed during the wait
		if err != nil {
			return nil, err
		}
		instance, changed := l.Services.Service(id)
		if instance == nil {
			return nil, errNoService(id)
		}
		if err := acl.Require(az, acl.Service, instance.Service, acl.Read); err != nil {
			return nil, err
		}
		if !w.While(instance) {
			return instance, nil
		}
		done := l.trackProxy(az, instance, w)
		select {
		case <-changed:
		case <-acl.Ended(az):
		case <-ctx.Done():
		}
		done()
		if ctx.Err() != nil {
			return instance, nil
		}
	}
}

// trackProxy records a built-in proxy's blocking query. That changes the catalog, so the token needs write access to the
// destination service, as it does for the proxy's certificate.
func (l *Local) trackProxy(az acl.Authorizer, instance *catalog.Instance, w Wait) (done func()) {
	isProxy := w.BuiltinProxy && instance.Kind == catalog.ConnectProxy
	if !isProxy || l.TrackBuiltinProxy == nil || !az.Allow(acl.Service, instance.Proxy.DestinationServiceName, acl.Write) {
		return func() {}
	}
	return l.TrackBuiltinProxy(instance.ID)
}

// RegisterService implements Registry.
func (l *Local) RegisterService(ctx context.Context, r Request, d *catalog.ServiceDefinition, replaceChecks bool) error {
	az, err := r.Authorizer()
	if err != nil {
		return err
	}
	if err := catalog.AuthorizeOverrides(az, l.newOverrides(d), nil); err != nil {
		return err
	}
	affected, err := l.Services.AffectedServices(d)
	if err != nil {
		return err
	}
	for _, name := range affected {
		if err := RequireCheckAccess(az, l.Node, name, acl.Write); err != nil {
			return err
		}
	}
	return l.Services.RegisterService(ctx, d, r.SavedToken, replaceChecks)
}

// newOverrides returns the Envoy overrides for which a registration needs mesh:write: those that its instance or sidecar does not
// have yet. A client that reads a proxy and registers it again sends the overrides of the central defaults too.
func (l *Local) newOverrides(d *catalog.ServiceDefinition) []catalog.Override {
	added := l.addedOverrides(d.Identity(), d.Proxy)
	if d.Connect != nil && d.Connect.SidecarService != nil {
		added = append(added, l.addedOverrides(d.Identity()+"-sidecar-proxy", d.Connect.SidecarService.Proxy)...)
	}
	return added
}

// addedOverrides is newOverrides for one instance.
func (l *Local) addedOverrides(id string, p *catalog.Proxy) []catalog.Override {
	requested := p.Overrides()
	if !l.StrictPermissions || len(requested) == 0 {
		return nil
	}
	if old := l.instance(id); old != nil {
		return catalog.AddedOverrides(requested, old.Proxy.Overrides())
	}
	return requested
}

// DeregisterService implements Registry.
func (l *Local) DeregisterService(ctx context.Context, r Request, id string) error {
	if err := l.authorizeService(r, id); err != nil {
		return err
	}
	return l.Services.DeregisterService(ctx, id)
}

// SetMaintenance implements Registry.
func (l *Local) SetMaintenance(ctx context.Context, r Request, m Maintenance) error {
	if err := l.authorizeService(r, m.ServiceID); err != nil {
		return err
	}
	if err := CheckTargetNode(l.Node, m.ExpectNode); err != nil {
		return err
	}
	return l.Services.SetServiceMaintenance(ctx, m.ServiceID, m.Enable, m.Reason, r.SavedToken)
}

// CheckTargetNode rejects a request that is meant for another node, as can happen behind a load balancer. An empty expected
// name matches every node.
func CheckTargetNode(node, expected string) error {
	if expected != "" && !strings.EqualFold(expected, node) {
		return rpc.Errorf(rpc.Conflict, "This agent is not node %q: connect to that node's agent directly", expected)
	}
	return nil
}

// authorizeService requires write access to an existing service.
func (l *Local) authorizeService(r Request, id string) error {
	instance := l.instance(id)
	if instance == nil {
		return errUnknownService(id)
	}
	az, err := r.Authorizer()
	if err != nil {
		return err
	}
	return acl.Require(az, acl.Service, instance.Service, acl.Write)
}

// RegisterCheck implements Registry. It requires write access to the check's service or node, and to that of any check whose ID it takes.
func (l *Local) RegisterCheck(ctx context.Context, r Request, d *catalog.CheckDefinition) error {
	az, err := r.Authorizer()
	if err != nil {
		return err
	}
	service := ""
	if d.ServiceID != "" {
		instance := l.instance(d.ServiceID)
		if instance == nil {
			return errNoServiceForCheck(d.ServiceID)
		}
		service = instance.Service
	}
	if err := RequireCheckAccess(az, l.Node, service, acl.Write); err != nil {
		return err
	}
	for _, old := range l.Checks.TakenChecks(d) {
		if err := RequireCheckAccess(az, l.Node, old.ServiceName, acl.Write); err != nil {
			return err
		}
	}
	if err := validateCheck(d); err != nil {
		return err
	}
	return l.Checks.RegisterCheck(ctx, d, r.SavedToken)
}

// DeregisterCheck implements Registry.
func (l *Local) DeregisterCheck(ctx context.Context, r Request, id string) error {
	if err := l.authorizeCheck(r, id); err != nil {
		return err
	}
	return l.Checks.DeregisterCheck(ctx, id)
}

// UpdateCheck implements Registry. It leaves the wait for the sync to fanOut.
func (l *Local) UpdateCheck(_ context.Context, r Request, h Heartbeat) error {
	if err := l.authorizeCheck(r, h.CheckID); err != nil {
		return err
	}
	return l.Checks.RecordHeartbeat(h.CheckID, h.Status, h.Output)
}

// authorizeCheck requires write access to an existing check.
func (l *Local) authorizeCheck(r Request, id string) error {
	az, err := r.Authorizer()
	if err != nil {
		return err
	}
	check := l.Checks.CheckRow(id)
	if check == nil {
		return rpc.Errorf(rpc.NotFound, "Unknown check ID %q. Ensure that the check ID is passed, not the check name.", id)
	}
	return RequireCheckAccess(az, l.Node, check.ServiceName, acl.Write)
}

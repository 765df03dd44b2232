package registry

import (
	"context"
	"time"

	"lictor/catalog"
	"lictor/catalog/clusterreg"
	"lictor/internal/acl"
	"lictor/internal/rpc"
	"lictor/internal/view"
)

// Cluster is the Registry of cluster registrations. It forwards each request to the servers, which authorize it.
type Cluster struct {
	Caller   rpc.Caller
	Views    *view.Views
	Reporter *clusterreg.Reporter
}

// List implements Registry.
func (c *Cluster) List(ctx context.Context, r Request, s Selection) (Listing, error) {
	s.Disputes = r.Diagnosis && s.SkipInstances
	found, err := clusterreg.ListMethod.Call(ctx, c.Caller, r.header(), &s)
	if err != nil && rpc.CodeOf(err) != rpc.NotImplemented { // Consul servers have no cluster registrations
		return Listing{}, err
	}
	all := newListing()
	all.Filtered = found.Filtered
	for _, i := range found.Instances {
		all.Services[i.ID] = i
	}
	for _, check := range found.Checks {
		all.addCheck(check)
	}
	return all, nil
}

// Service implements Registry.
func (c *Cluster) Service(ctx context.Context, r Request, id string, w Wait) (*catalog.Instance, error) {
	opts := &view.Options{Header: r.header()}
	deadline := time.Now().Add(w.Timeout)
	for {
		found, err := view.Read(ctx, c.Views, clusterreg.InstanceQuery, opts, clusterreg.ByID{ServiceID: id})
		if err != nil {
			return nil, err
		}
		instance := found.Value().Instance
		if instance == nil {
			return nil, errNoService(id)
		}
		opts.MinIndex, opts.Wait = found.Result.Index(), time.Until(deadline)
		if !w.While(instance) || opts.Wait <= 0 || ctx.Err() != nil {
			return instance, nil
		}
	}
}

// RegisterService implements Registry.
func (c *Cluster) RegisterService(ctx context.Context, r Request, d *catalog.ServiceDefinition, replaceChecks bool) error {
	reg, err := serviceRegistration(d, replaceChecks)
	if err != nil {
		return err
	}
	return c.register(ctx, r, reg)
}

// serviceRegistration converts a valid service definition.
func serviceRegistration(d *catalog.ServiceDefinition, replaceChecks bool) (*clusterreg.Register, error) {
	if d.Connect != nil && d.Connect.SidecarService != nil {
		return nil, rpc.Errorf(rpc.Invalid, "A service with a sidecar cannot be registered with the cluster, "+
			"because the proxy needs its own agent: define it in a configuration file")
	}
	return clusterreg.NewRegister(d, replaceChecks), nil
}

func (c *Cluster) register(ctx context.Context, r Request, reg *clusterreg.Register) error {
	_, err := clusterreg.RegisterMethod.Call(ctx, c.Caller, r.header(), reg)
	return err
}

// DeregisterService implements Registry.
func (c *Cluster) DeregisterService(ctx context.Context, r Request, id string) error {
	_, err := clusterreg.DeregisterMethod.Call(ctx, c.Caller, r.header(), &clusterreg.Deregister{ServiceID: id})
	return err
}

// SetMaintenance implements Registry.
func (c *Cluster) SetMaintenance(ctx context.Context, r Request, m Maintenance) error {
	change := &catalog.SetMaintenance{Node: clusterreg.Node, ServiceID: m.ServiceID, Enable: m.Enable, Reason: m.Reason}
	_, err := catalog.SetMaintenanceMethod.Call(ctx, c.Caller, r.header(), change)
	if err != nil && rpc.CodeOf(err) == rpc.NotFound { // the catalog's error would name the node
		return errUnknownService(m.ServiceID)
	}
	return err
}

// RegisterCheck implements Registry. The check must belong to a service.
func (c *Cluster) RegisterCheck(ctx context.Context, r Request, d *catalog.CheckDefinition) error {
	reg, err := c.checkRegistration(ctx, r, d)
	if err != nil {
		return err
	}
	return c.register(ctx, r, reg)
}

// checkRegistration looks up the instance of a check, and validates and converts the check.
func (c *Cluster) checkRegistration(ctx context.Context, r Request, d *catalog.CheckDefinition) (*clusterreg.Register, error) {
	found, err := view.Read(ctx, c.Views, clusterreg.InstanceQuery, &view.Options{Header: r.header()}, clusterreg.ByID{ServiceID: d.ServiceID})
	if err != nil {
		return nil, err
	}
	instance := found.Value().Instance
	if instance == nil {
		return nil, errNoServiceForCheck(d.ServiceID)
	}
	az, err := r.Authorizer()
	if err != nil {
		return nil, err
	}
	if err := acl.Require(az, acl.Service, instance.Service, acl.Write); err != nil { // as on an agent, before validation
		return nil, err
	}
	if err := validateCheck(d); err != nil {
		return nil, err
	}
	return clusterreg.NewCheckRegister(d, instance), nil
}

// DeregisterCheck implements Registry.
func (c *Cluster) DeregisterCheck(ctx context.Context, r Request, id string) error {
	_, err := clusterreg.DeregisterMethod.Call(ctx, c.Caller, r.header(), &clusterreg.Deregister{CheckID: id})
	return err
}

// UpdateCheck implements Registry. Every heartbeat of a cluster registration is sent here.
func (c *Cluster) UpdateCheck(ctx context.Context, r Request, h Heartbeat) error {
	return c.Reporter.Heartbeat(ctx, r.header(), &h)
}

package registry

import (
	"context"

	"lictor/catalog"
	"lictor/catalog/clusterreg"
	"lictor/internal/rpc"
)

// Combined is the Registry of an agent with cluster_registration. It registers services with the cluster. The agent still
// serves what it holds itself: node checks, services from configuration files, and services from before the setting was enabled.
type Combined struct {
	Local   *Local
	Cluster *Cluster
	Origins Origins

	locks serviceLocks
}

// ofService returns the registry that serves a service ID.
func (c *Combined) ofService(id string) Registry {
	if id == "" || c.Local.instance(id) != nil {
		return c.Local
	}
	return c.Cluster
}

// ofCheck returns the registry that serves a check ID.
func (c *Combined) ofCheck(id string) Registry {
	if id == "" || c.Local.Checks.CheckRow(id) != nil {
		return c.Local
	}
	return c.Cluster
}

// List implements Registry. Where this agent and the cluster both have an ID, this agent's instance wins. List fails rather
// than return only this agent's instances, because a client would take the missing ones for deregistered.
func (c *Combined) List(ctx context.Context, r Request, s Selection) (Listing, error) {
	if s.ServiceID != "" {
		return c.ofService(s.ServiceID).List(ctx, r, s)
	}
	all, err := c.Cluster.List(ctx, r, s)
	if err != nil {
		return Listing{}, err
	}
	c.Local.addTo(all, s)
	return all, nil
}

// Service implements Registry.
func (c *Combined) Service(ctx context.Context, r Request, id string, w Wait) (*catalog.Instance, error) {
	return c.ofService(id).Service(ctx, r, id, w)
}

// RegisterService implements Registry. If this agent holds the service, it moves to the cluster.
func (c *Combined) RegisterService(ctx context.Context, r Request, d *catalog.ServiceDefinition, replaceChecks bool) error {
	reg, err := serviceRegistration(d, replaceChecks)
	if err != nil {
		return err
	}
	id := reg.Instance.ID
	unlock, err := c.lockService(ctx, id)
	if err != nil {
		return err
	}
	defer unlock()
	local := c.Local.instance(id)
	switch {
	case local == nil:
		return c.register(ctx, r, reg)
	case c.Origins.DefinedInFile(id):
		return rpc.Errorf(rpc.Conflict, "Service ID %q is defined in a configuration file of agent %s: choose another ID", id, c.Local.Node)
	case local.Service != d.Name:
		return rpc.Errorf(rpc.Conflict, "Service ID %q is already registered with agent %s by another service: choose another ID", id, c.Local.Node)
	case c.nodeIsCritical(): // a move would put the instance back into service
		return c.Local.RegisterService(ctx, r, d, replaceChecks)
	}
	return c.move(ctx, r, reg)
}

// register sends a registration to the cluster, unless one of this agent's own checks would receive its heartbeats.
func (c *Combined) register(ctx context.Context, r Request, reg *clusterreg.Register) error {
	for _, check := range reg.Checks {
		if local := c.Local.Checks.CheckRow(check.Row.CheckID); local != nil && local.ServiceID != reg.Instance.ID {
			return rpc.Errorf(rpc.Conflict, "Check ID %q is already registered with agent %s: choose another ID", check.Row.CheckID, c.Local.Node)
		}
	}
	return c.Cluster.register(ctx, r, reg)
}

// DeregisterService implements Registry.
func (c *Combined) DeregisterService(ctx context.Context, r Request, id string) error {
	unlock, err := c.lockService(ctx, id)
	if err != nil {
		return err
	}
	defer unlock()
	return c.ofService(id).DeregisterService(ctx, r, id)
}

// SetMaintenance implements Registry.
func (c *Combined) SetMaintenance(ctx context.Context, r Request, m Maintenance) error {
	unlock, err := c.lockService(ctx, m.ServiceID)
	if err != nil {
		return err
	}
	defer unlock()
	return c.ofService(m.ServiceID).SetMaintenance(ctx, r, m)
}

// RegisterCheck implements Registry. A node check stays on this agent.
func (c *Combined) RegisterCheck(ctx context.Context, r Request, d *catalog.CheckDefinition) error {
	unlock, err := c.lockService(ctx, d.ServiceID)
	if err != nil {
		return err
	}
	defer unlock()
	if c.ofService(d.ServiceID) == c.Local {
		return c.Local.RegisterCheck(ctx, r, d)
	}
	reg, err := c.Cluster.checkRegistration(ctx, r, d)
	if err != nil {
		return err
	}
	return c.register(ctx, r, reg)
}

// DeregisterCheck implements Registry.
func (c *Combined) DeregisterCheck(ctx context.Context, r Request, id string) error {
	unlock, err := c.lockCheck(ctx, id)
	if err != nil {
		return err
	}
	defer unlock()
	return c.ofCheck(id).DeregisterCheck(ctx, r, id)
}

// UpdateCheck implements Registry.
func (c *Combined) UpdateCheck(ctx context.Context, r Request, h Heartbeat) error {
	unlock, err := c.lockCheck(ctx, h.CheckID)
	if err != nil {
		return err
	}
	defer unlock()
	return c.ofCheck(h.CheckID).UpdateCheck(ctx, r, h)
}

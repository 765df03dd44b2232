package registry

import (
	"context"
	"reflect"
	"slices"
	"sync"

	"lictor/catalog"
	"lictor/catalog/clusterreg"
	"lictor/internal/rpc"
)

// Origins says how this agent's services were defined; see agent/local.
type Origins interface {
	// DefinedInFile reports whether a configuration file defines a service ID.
	DefinedInFile(id string) bool
	// Movable returns the definition of a service with all its checks, or the reason why the service must stay on this agent.
	Movable(id string) (*catalog.ServiceDefinition, error)
}

// move stores a registration in the cluster and removes the service from this agent. It keeps what registering again on the
// agent would keep. If it fails, the agent's service is unchanged. The caller holds the service's lock.
func (c *Combined) move(ctx context.Context, r Request, reg *clusterreg.Register) error {
	id := reg.Instance.ID
	old, err := c.Origins.Movable(id)
	if err != nil {
		return err
	}
	for _, d := range old.Checks {
		if err := keepCheck(reg, d, c.Local.Checks.CheckRow(d.ID)); err != nil {
			return err
		}
	}
	if drained := c.Local.Checks.CheckRow(catalog.ServiceMaintenancePrefix + id); drained != nil {
		reg.MaintenanceReason = drained.Notes
	}
	if reg.Instance.EnableTagOverride && reflect.DeepEqual(old.Instance(clusterreg.Node), &reg.Instance) {
		reg.TagsFrom = c.Local.Node
	}
	if err := c.register(ctx, r, reg); err != nil {
		return err
	}
	return c.Local.Services.DeregisterService(ctx, id)
}

// nodeIsCritical reports whether this agent's node is in maintenance mode or has a critical check.
func (c *Combined) nodeIsCritical() bool {
	for _, check := range c.Local.Checks.Checks() {
		if check.ServiceID == "" && check.Status == catalog.Critical {
			return true
		}
	}
	return false
}

// keepCheck carries one of the agent's checks over to a registration. row is nil if the check was just removed.
func keepCheck(reg *clusterreg.Register, d *catalog.CheckDefinition, row *catalog.Check) error {
	if row == nil {
		return nil
	}
	if n := slices.IndexFunc(reg.Checks, func(c clusterreg.Check) bool { return c.Row.CheckID == row.CheckID }); n >= 0 {
		if listed := &reg.Checks[n].Row; listed.Type == row.Type {
			listed.Status, listed.Output = row.Status, row.Output
		}
		return nil
	}
	if reg.ReplaceChecks {
		return nil
	}
	kept := clusterreg.NewCheck(d, &reg.Instance)
	if !kept.Definition.IsTTL() && !kept.Definition.Target.IsNetworkCheck() {
		return rpc.Errorf(rpc.Invalid, "Service ID %q cannot move to the cluster, because its check %q has type %s, which needs an agent: "+
			"deregister that check, or register with ?replace-existing-checks", reg.Instance.ID, row.CheckID, row.Type)
	}
	kept.Row.Status, kept.Row.Output, kept.Row.Interval, kept.Row.Timeout = row.Status, row.Output, row.Interval, row.Timeout
	reg.Checks = append(reg.Checks, kept)
	return nil
}

// lockService serializes the writes to a service that could move, because a move would lose a write that the agent accepts
// meanwhile. For any other ID it returns at once. The caller must look up the service's registry afterwards.
func (c *Combined) lockService(ctx context.Context, id string) (unlock func(), err error) {
	if id == "" || c.Local.instance(id) == nil || c.Origins.DefinedInFile(id) {
		return func() {}, nil
	}
	return c.locks.lock(ctx, id)
}

// lockCheck is lockService for the service of a check.
func (c *Combined) lockCheck(ctx context.Context, id string) (unlock func(), err error) {
	if row := c.Local.Checks.CheckRow(id); row != nil {
		return c.lockService(ctx, row.ServiceID)
	}
	return func() {}, nil
}

// serviceLocks has an entry for each service with a write in flight. The zero value is ready for use.
type serviceLocks struct {
	held sync.Map // by service ID, a channel that is closed on unlock
}

func (l *serviceLocks) lock(ctx context.Context, id string) (unlock func(), err error) {
	mine := make(chan struct{})
	for {
		other, taken := l.held.LoadOrStore(id, mine)
		if !taken {
			return func() {
				l.held.Delete(id)
				close(mine)
			}, nil
		}
		select {
		case <-other.(chan struct{}):
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
}

package clusterreg

import (
	"cmp"
	"context"
	"net"
	"net/url"
	"slices"
	"strings"

	"lictor/catalog"
	"lictor/internal/rpc"
	"lictor/internal/state"
)

// replacedOutput is the output of a check whose instance was replaced, until its next result.
const replacedOutput = "The instance was registered at a new address"

// holder returns the instance of the same service that has the registration's ID at another address, or nil.
func (r *Register) holder(tx *state.Tx) *catalog.Instance {
	old := catalog.FindInstance(tx, Node, r.Instance.ID)
	if r.ChecksOnly || old == nil || old.Service != r.Instance.Service || old.Address == r.Instance.Address {
		return nil
	}
	return old
}

// takeOver replaces the holder of an ID if it is critical, and otherwise refuses the registration.
func (s *Service) takeOver(ctx context.Context, tx *state.Tx, r *Register, holder *catalog.Instance, from sender) error {
	checks := slices.Collect(catalog.ChecksOf(tx, holder))
	critical := criticalCheck(checks)
	if critical == nil {
		s.Duplicates.refused(tx, holder, r.Instance.Address, from)
		return errHeld(holder)
	}
	if !r.ReplaceChecks {
		r.keepChecks(tx, checks, holder.Address)
		r.ReplaceChecks = true
	}
	r.Takeover = &CheckVersion{CheckID: critical.CheckID, ModifyIndex: critical.ModifyIndex}
	_, err := s.Log.Apply(ctx, r)
	if err == nil {
		s.Duplicates.Logger.Info("replaced a service instance", "node", Node, "id", holder.ID, "address", holder.Address,
			"reason", "check "+critical.CheckID+" was critical, and "+r.Instance.Address+" registered the same ID")
	}
	return err
}

// criticalCheck returns the check that lets another address take an instance's ID, or nil.
//
// A check that is critical by its initial status counts: that instance gets no traffic, and may have died before its first
// heartbeat. Maintenance mode counts only without other checks, because a drained instance with passing checks is alive.
func criticalCheck(checks []*catalog.Check) *catalog.Check {
	for _, c := range checks {
		if c.Status == catalog.Critical && (c.Type != catalog.TypeMaintenance || len(checks) == 1) {
			return c
		}
	}
	return nil
}

// keepChecks adds the holder's checks that the registration does not list. They start critical, because their results were
// about the old address. Checks that connect to the old address are left out.
func (r *Register) keepChecks(tx *state.Tx, checks []*catalog.Check, oldAddress string) {
	for _, c := range checks {
		d := definitions.Get(tx, key(c.CheckID))
		if d == nil || r.lists(c.CheckID) || strings.EqualFold(targetHost(&d.Target), oldAddress) {
			continue
		}
		kept := Check{Row: *c, Definition: *d}
		kept.Row.Status, kept.Row.Output = catalog.Critical, replacedOutput
		r.Checks = append(r.Checks, kept)
	}
}

// targetHost returns the host to which a network check connects, or "".
func targetHost(t *catalog.CheckTarget) string {
	if u, err := url.Parse(t.HTTP); t.HTTP != "" && err == nil {
		return u.Hostname()
	}
	address, _, _ := strings.Cut(cmp.Or(t.TCP, t.UDP, t.GRPC, t.H2PING), "/") // a gRPC target may name a service
	host, _, _ := net.SplitHostPort(address)
	return host
}

// deregisterUnlessChanged removes the instance of a check, unless the check has changed since it was read.
func (s *Service) deregisterUnlessChanged(ctx context.Context, c *catalog.Check) error {
	result := c.Result(c.Status, "")
	result.Deregister = true
	_, err := s.Log.Apply(ctx, &catalog.UpdateChecks{Results: []catalog.CheckResult{result}})
	return err
}

// maintenanceOf returns the maintenance check of an instance, or nil.
func maintenanceOf(tx *state.Tx, serviceID string) *catalog.Check {
	return catalog.FindCheck(tx, Node, catalog.ServiceMaintenancePrefix+serviceID)
}

// isCurrent reports whether the check still has this version. It is false for nil.
func (v *CheckVersion) isCurrent(tx *state.Tx) bool {
	if v == nil {
		return false
	}
	c := catalog.FindCheck(tx, Node, v.CheckID)
	return c != nil && c.ModifyIndex == v.ModifyIndex
}

// retire makes the checks of a replaced instance critical. That invalidates its sessions, and any of its results in flight.
// old is nil if the instance was deregistered meanwhile.
func retire(tx *state.Tx, old *catalog.Instance) {
	if old == nil {
		return
	}
	for c := range catalog.ChecksOf(tx, old) {
		if c.Type != catalog.TypeMaintenance {
			row := *c
			row.Status, row.Output = catalog.Critical, replacedOutput
			catalog.PutCheck(tx, Node, &row)
		}
	}
}

func errHeld(holder *catalog.Instance) error {
	return rpc.Errorf(rpc.Conflict, "Service ID %q is already registered with the cluster at address %s: choose an ID that is unique in the "+
		"datacenter, deregister that instance first, or retry when one of its checks is critical", holder.ID, holder.Address)
}

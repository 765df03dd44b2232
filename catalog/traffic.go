package catalog

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"lictor/internal/quota"
	"lictor/internal/rpc"
	"lictor/internal/state"
)

// Subject returns the service; see rpc.Subject.
func (q ServiceHealth) Subject() rpc.Subject { return rpc.Subject{Service: q.Service} }

// Subject returns the service; see rpc.Subject.
func (q ServiceNodes) Subject() rpc.Subject { return rpc.Subject{Service: q.Service} }

// Subject returns the service; see rpc.Subject.
func (q ServiceChecks) Subject() rpc.Subject { return rpc.Subject{Service: q.Service} }

// Subject returns the service of the instance or of the first check; see rpc.Subject.
func (r *Register) Subject() rpc.Subject {
	switch {
	case r.Service != nil:
		return rpc.Subject{Service: r.Service.Service}
	case r.Check != nil:
		return rpc.Subject{Service: r.Check.ServiceName}
	case len(r.Checks) > 0 && r.Checks[0] != nil:
		return rpc.Subject{Service: r.Checks[0].ServiceName}
	}
	return rpc.Subject{}
}

// Worsens reports whether a check's status gets worse. A warning takes an instance out of the results of ?passing.
func Worsens(from, to string) bool {
	return (from == Passing && to == Warning) || (from != Critical && to == Critical)
}

// Withdraws reports whether writing c takes an instance or node out of service. Each way back is an ordinary write, so a token
// cannot repeat this faster than its quota allows.
func (c *Check) Withdraws(tx *state.Tx, node string) bool {
	id, status := cmp.Or(c.CheckID, c.Name), cmp.Or(c.Status, Critical)
	if old := FindCheck(tx, node, id); old != nil {
		return strings.EqualFold(old.ServiceID, c.ServiceID) && Worsens(old.Status, status)
	}
	if !exists(tx, node, c.ServiceID) {
		return false
	}
	if id == MaintenanceCheck(c.ServiceID, "").CheckID {
		return status == Critical
	}
	for other := range checks.Each(tx, "owner", state.FoldKey(node, c.ServiceID)) {
		if !Worsens(other.Status, status) {
			return false
		}
	}
	return Worsens(Passing, status)
}

// quotaSubject names the stored version of a check that Withdraws, or the owner of a new one.
func (c *Check) quotaSubject(tx *state.Tx, node string) string {
	if old := FindCheck(tx, node, cmp.Or(c.CheckID, c.Name)); old != nil {
		return quota.Versioned("check "+state.FoldKey(node, old.CheckID), old.ModifyIndex)
	}
	return "new check " + ownerSubject(tx, node, c.ServiceID)
}

// ownerSubject names the stored version of an instance or node, which must exist.
func ownerSubject(tx *state.Tx, node, serviceID string) string {
	if serviceID == "" {
		return quota.Versioned(state.FoldKey(node), FindNode(tx, node).CreateIndex)
	}
	return quota.Versioned(state.FoldKey(node, serviceID), FindInstance(tx, node, serviceID).CreateIndex)
}

// exists reports whether the catalog has an instance, or a node if serviceID is "".
func exists(tx *state.Tx, node, serviceID string) bool {
	if serviceID == "" {
		return FindNode(tx, node) != nil
	}
	return FindInstance(tx, node, serviceID) != nil
}

// Classify implements quota.Classifier.
func (r *Register) Classify(tx *state.Tx) (rpc.Class, string) {
	var subject string
	mixed := false
	for _, c := range slices.Concat([]*Check{r.Check}, r.Checks) {
		switch {
		case c == nil:
		case !c.Withdraws(tx, r.Node):
			mixed = true
		case subject == "":
			subject = c.quotaSubject(tx, r.Node)
		}
	}
	switch {
	case subject == "":
		return rpc.ClassTenant, ""
	case mixed || r.changesNode(tx) || r.changesInstance(tx):
		return rpc.ClassMixedWithdrawal, ""
	}
	return rpc.ClassWithdrawal, subject
}

func (r *Register) changesNode(tx *state.Tx) bool {
	old := FindNode(tx, r.Node)
	if old == nil || r.SkipNodeUpdate {
		return old == nil
	}
	n := r.node()
	n.Datacenter = cmp.Or(n.Datacenter, old.Datacenter)
	return !n.same(old)
}

// changesInstance is false for the unchanged instance that a Consul agent sends with each check.
func (r *Register) changesInstance(tx *state.Tx) bool {
	if r.Service == nil {
		return false
	}
	i := *r.Service
	i.TaggedAddresses = maps.Clone(i.TaggedAddresses)
	return i.Prepare(r.Node) != nil || !i.same(FindInstance(tx, r.Node, i.ID))
}

// Classify implements quota.Classifier. Removing a check can only put an instance into service.
func (d *Deregister) Classify(tx *state.Tx) (rpc.Class, string) {
	onlyCheck := d.ServiceID == "" && d.CheckID != ""
	if !onlyCheck && exists(tx, d.Node, d.ServiceID) {
		return rpc.ClassWithdrawal, ownerSubject(tx, d.Node, d.ServiceID)
	}
	return rpc.ClassTenant, ""
}

// Classify implements quota.Classifier.
func (m *SetMaintenance) Classify(tx *state.Tx) (rpc.Class, string) {
	if c := MaintenanceCheck(m.ServiceID, ""); m.Enable && c.Withdraws(tx, m.Node) {
		return rpc.ClassWithdrawal, c.quotaSubject(tx, m.Node)
	}
	return rpc.ClassTenant, ""
}

// Classify implements quota.Classifier.
func (r *SetCheckStatus) Classify(tx *state.Tx) (rpc.Class, string) {
	if c := (&Check{CheckID: r.CheckID, ServiceID: r.ServiceID, Status: r.Status}); c.Withdraws(tx, r.Node) {
		return rpc.ClassWithdrawal, c.quotaSubject(tx, r.Node)
	}
	return rpc.ClassTenant, ""
}

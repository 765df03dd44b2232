package clusterreg

import (
	"lictor/catalog"
	"lictor/internal/quota"
	"lictor/internal/rpc"
	"lictor/internal/state"
)

// Subject returns the service; see rpc.Subject.
func (r *Register) Subject() rpc.Subject { return rpc.Subject{Service: r.Instance.Service} }

// Classify implements quota.Classifier.
func (d *Deregister) Classify(tx *state.Tx) (rpc.Class, string) {
	if d.CheckID != "" || d.ServiceID == "" {
		return rpc.ClassTenant, ""
	}
	return (&catalog.Deregister{Node: Node, ServiceID: d.ServiceID}).Classify(tx)
}

// Classify implements quota.Classifier. Only a heartbeat that puts an instance back into service is an ordinary write.
func (h *Heartbeat) Classify(tx *state.Tx) (rpc.Class, string) {
	c := catalog.FindCheck(tx, Node, h.CheckID)
	switch {
	case c != nil && h.Status == statusUnchanged:
	case c == nil || (c.Status == catalog.Critical && h.Status != catalog.Critical):
		return rpc.ClassTenant, ""
	case c.Status == catalog.Passing && h.Status == catalog.Warning: // not versioned, because the way back is a heartbeat
		return rpc.ClassWithdrawal, h.Status + " " + c.CheckID
	case catalog.Worsens(c.Status, h.Status):
		return rpc.ClassWithdrawal, quota.Versioned(c.CheckID, c.ModifyIndex)
	}
	return rpc.ClassHeartbeat, c.CheckID
}

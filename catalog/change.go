package catalog

import "lictor/internal/state"

// The values of Change.Type.
const (
	Registration   = "register"
	Deregistration = "deregister"
	Transition     = "transition"
)

// A Change reports that a node, instance or check was added or removed, or that a check changed its status. Catalog commands emit
// it by pointer, for the health history. A node has no ServiceID and no CheckID, and an instance has no CheckID. From, To and Output
// are set only for checks.
type Change struct {
	Type, Node, ServiceID, ServiceName, CheckID, CheckName, From, To, Output string
}

func (i *Instance) emitChange(tx *state.Tx, kind string) {
	tx.Emit(&Change{Type: kind, Node: i.Node, ServiceID: i.ID, ServiceName: i.Service})
}

// emitChanges reports that c replaced old, which may be nil. A check that moves to another service is deregistered from the first.
func (c *Check) emitChanges(tx *state.Tx, old *Check) {
	switch {
	case old == nil:
		c.emitChange(tx, Registration, "")
	case old.ServiceID != c.ServiceID || old.ServiceName != c.ServiceName:
		old.emitRemoval(tx)
		c.emitChange(tx, Registration, "")
	case old.Status != c.Status:
		c.emitChange(tx, Transition, old.Status)
	}
}

func (c *Check) emitChange(tx *state.Tx, kind, from string) {
	tx.Emit(&Change{Type: kind, Node: c.Node, ServiceID: c.ServiceID, ServiceName: c.ServiceName, CheckID: c.CheckID, CheckName: c.Name,
		From: from, To: c.Status, Output: c.Output})
}

func (c *Check) emitRemoval(tx *state.Tx) {
	tx.Emit(&Change{Type: Deregistration, Node: c.Node, ServiceID: c.ServiceID, ServiceName: c.ServiceName, CheckID: c.CheckID, CheckName: c.Name,
		From: c.Status})
}

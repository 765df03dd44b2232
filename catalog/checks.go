package catalog

import (
	"fmt"
	"reflect"

	"lictor/internal/state"
)

// FindCheck returns the check with this ID on a node, or nil.
func FindCheck(tx *state.Tx, node, id string) *Check { return checks.Get(tx, state.FoldKey(node, id)) }

// same reports whether writing c over old would be a no-op.
func (c *Check) same(old *Check) bool {
	if old == nil {
		return false
	}
	a, b := *c, *old
	a.CreateIndex, a.ModifyIndex = 0, 0
	b.CreateIndex, b.ModifyIndex = 0, 0
	a.nilEmptyFields()
	b.nilEmptyFields()
	return reflect.DeepEqual(&a, &b)
}

// nilEmptyFields sets empty slices and maps to nil, for comparison.
func (c *Check) nilEmptyFields() {
	if len(c.ServiceTags) == 0 {
		c.ServiceTags = nil
	}
	if len(c.Definition.Header) == 0 {
		c.Definition.Header = nil
	}
	if len(c.Definition.ScriptArgs) == 0 {
		c.Definition.ScriptArgs = nil
	}
}

// RequireService returns an error if the check refers to an instance that is not registered on the node.
func (c *Check) RequireService(tx *state.Tx, node string) error {
	if c.ServiceID == "" || FindInstance(tx, node, c.ServiceID) != nil {
		return nil
	}
	return fmt.Errorf("Unknown service ID '%s' for check ID '%s'", c.ServiceID, c.CheckID)
}

// PutCheck writes a check and returns the stored row. The node and the check's instance, if any, must exist. ServiceName and
// ServiceTags are copied from the instance. It emits CheckCritical if the check becomes critical.
func PutCheck(tx *state.Tx, node string, c *Check) *Check {
	row := *c
	row.Node = node
	if row.Status == "" {
		row.Status = Critical
	}
	if instance := FindInstance(tx, node, row.ServiceID); instance != nil && row.ServiceID != "" {
		row.ServiceName, row.ServiceTags = instance.Service, instance.Tags
	}
	old := FindCheck(tx, node, row.CheckID)
	if row.same(old) {
		return old
	}
	row.CreateIndex, row.ModifyIndex = tx.Index(), tx.Index()
	if old != nil {
		row.CreateIndex = old.CreateIndex
	}
	checks.Insert(tx, &row)
	row.touch(tx)
	if old != nil && (old.ServiceID != row.ServiceID || old.ServiceName != row.ServiceName) {
		old.touch(tx)
	} else if old != nil {
		old.touchStatus(tx)
	}
	row.emitChanges(tx, old)
	if row.Status == Critical && (old == nil || old.Status != Critical) {
		tx.Emit(CheckCritical{Node: node, CheckID: row.CheckID})
	}
	return &row
}

// RemoveCheck removes a check, if it exists, and emits CheckRemoved.
func RemoveCheck(tx *state.Tx, node, id string) {
	if c := FindCheck(tx, node, id); c != nil {
		removeCheck(tx, c)
	}
}

func removeCheck(tx *state.Tx, c *Check) {
	checks.Delete(tx, c)
	c.touch(tx)
	c.emitRemoval(tx)
	tx.Emit(CheckRemoved{Node: c.Node, CheckID: c.CheckID})
}

// touch advances the query indexes that depend on the check. A node check affects every service on the node.
func (c *Check) touch(tx *state.Tx) {
	touch(tx, nodeChecksIndex, c.Node)
	c.touchStatus(tx)
	if c.ServiceID != "" || c.ServiceName != "" {
		touchOrDrop(tx, serviceChecksIndex, c.ServiceName, checks.First(tx, "service", state.FoldKey(c.ServiceName)) != nil)
	}
	if c.ServiceID == "" {
		touchServicesOn(tx, c.Node)
		return
	}
	if instance := FindInstance(tx, c.Node, c.ServiceID); instance != nil {
		instance.touch(tx)
	}
}

func (c *Check) touchStatus(tx *state.Tx) {
	touchOrDrop(tx, statusIndex, c.Status, isStandardStatus(c.Status) || checks.First(tx, "status", state.FoldKey(c.Status)) != nil)
}

// isStandardStatus reports whether status is one of the three whose query index is retained even without checks.
func isStandardStatus(status string) bool {
	return status == Passing || status == Warning || status == Critical
}

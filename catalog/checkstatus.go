package catalog

import (
	"strings"

	"lictor/internal/acl"
	"lictor/internal/rpc"
	"lictor/internal/state"
)

//go:generate go tool msgp -o checkstatus_gen.go -tests=false -io=false

// SetCheckStatusMethod lets an agent sync a check whose token no longer works. It returns true on success.
var SetCheckStatusMethod = rpc.Method[SetCheckStatus, bool]{Name: "Catalog.SetCheckStatus"}

// SetCheckStatus is the result of a check that an agent runs. ServiceID is empty for a node check.
type SetCheckStatus struct {
	Node, NodeID       string
	ServiceID, CheckID string
	Status, Output     string
}

// Prepare returns a copy of the stored check with the new status and output, for a check-and-set. It requires node:write, which
// also allows deleting the check. It fails with rpc.NotFound unless the catalog has the check as one that this agent runs.
func (r *SetCheckStatus) Prepare(tx *state.Tx, az acl.Authorizer) (*Check, error) {
	name, node := r.Node, FindNode(tx, r.Node)
	if node != nil {
		name = node.Node // ACL rules are case-sensitive, so use the stored name
	}
	if err := acl.Require(az, acl.Node, name, acl.Write); err != nil {
		return nil, err
	}
	if !isStandardStatus(r.Status) {
		return nil, invalid("Invalid check status %q", r.Status)
	}
	c := FindCheck(tx, name, r.CheckID)
	isAgent := node != nil && strings.EqualFold(node.ID, r.NodeID) && FindCheck(tx, name, SerfHealth) != nil
	if !isAgent || c == nil || !strings.EqualFold(c.ServiceID, r.ServiceID) || !c.runsOnAgent() {
		return nil, rpc.Errorf(rpc.NotFound, "the catalog has no check %q of service %q that the agent %s with the node ID %s runs",
			r.CheckID, r.ServiceID, r.Node, r.NodeID)
	}
	row := *c
	row.Status, row.Output = r.Status, r.Output
	return &row, nil
}

// runsOnAgent reports whether the check looks like one that an agent runs: agents sync the type, but not the definition.
func (c *Check) runsOnAgent() bool {
	return c.Type != "" && c.Type != TypeSession && c.Type != TypeMaintenance && c.Definition.CheckDefinition().Type() == ""
}

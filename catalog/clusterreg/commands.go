package clusterreg

import (
	"reflect"
	"slices"
	"strings"

	"lictor/catalog"
	"lictor/internal/rpc"
	"lictor/internal/state"
)

//go:generate go tool msgp -o commands_gen.go -tests=false -io=false

// Register is the command that stores an instance and checks on Node, which it creates if necessary.
type Register struct {
	Datacenter string
	// Instance is the instance to store. With ChecksOnly, only its ID and service name are used.
	Instance catalog.Instance
	Checks   []Check `msg:"Checks,allownil"`
	// ChecksOnly adds Checks to an instance that must exist.
	ChecksOnly bool
	// ReplaceChecks removes the instance's other checks. It does not end maintenance mode.
	ReplaceChecks bool
	// MaintenanceReason, if set, puts the instance in maintenance mode, for one that moves from an agent while it is drained.
	MaintenanceReason string
	// TagsFrom is the node of the agent from which an unchanged instance with EnableTagOverride moves. The instance keeps the tags
	// that it has there in the catalog. The leader clears this field before it logs the command.
	TagsFrom string `msg:"TagsFrom,omitempty"`

	// The leader sets the remaining fields.

	// Takeover lets the instance replace one at another address, if this critical check of that instance has not changed since.
	Takeover *CheckVersion `msg:"Takeover,omitempty"`
	// Digest identifies the content of a registration with EnableTagOverride; see tags.go.
	Digest string `msg:"Digest,omitempty"`
}

// A CheckVersion identifies one state of a check on Node.
type CheckVersion struct {
	CheckID     string
	ModifyIndex uint64
}

// A Check is one check of a registration.
type Check struct {
	Row        catalog.Check
	Definition Definition
}

// NewRegister converts a valid service definition of the agent API.
func NewRegister(d *catalog.ServiceDefinition, replaceChecks bool) *Register {
	d = d.Normalized()
	r := &Register{Instance: *d.Instance(Node), ReplaceChecks: replaceChecks}
	for _, c := range d.Checks {
		check := NewCheck(c, &r.Instance)
		if c.Interval == 0 { // as on an agent, only a check that is registered by itself shows "0s"
			check.Row.Interval = ""
		}
		if c.Timeout == 0 {
			check.Row.Timeout = ""
		}
		r.Checks = append(r.Checks, check)
	}
	return r
}

// NewCheckRegister converts a valid definition of a further check for a registered instance.
func NewCheckRegister(d *catalog.CheckDefinition, i *catalog.Instance) *Register {
	return &Register{Instance: catalog.Instance{ID: i.ID, Service: i.Service}, Checks: []Check{NewCheck(d, i)}, ChecksOnly: true}
}

// NewCheck converts a valid definition of one of an instance's checks.
func NewCheck(d *catalog.CheckDefinition, i *catalog.Instance) Check {
	row := d.Check(Node, i)
	return Check{Row: *row, Definition: Definition{CheckID: row.CheckID, Target: d.Target(), OutputMaxSize: d.OutputMaxSize}}
}

// Apply returns no result. It fails without changes if another instance holds one of the IDs, or a quota refuses the instance.
func (r *Register) Apply(tx *state.Tx) (any, error) {
	if err := r.checkConflicts(tx); err != nil {
		return nil, err
	}
	if err := catalog.CheckQuota(tx, Node, &r.Instance); err != nil {
		return nil, err
	}
	if !catalog.HasNode(tx, Node) {
		node := &catalog.Node{Node: Node, Datacenter: r.Datacenter, Meta: map[string]string{NodeMeta: "true"}}
		if _, err := catalog.PutNode(tx, node); err != nil {
			return nil, err
		}
	}
	instance := catalog.FindInstance(tx, Node, r.Instance.ID)
	if r.Takeover != nil {
		retire(tx, instance)
	}
	if !r.ChecksOnly {
		instance = catalog.PutChecked(tx, Node, r.withOverriddenTags(tx, instance))
		r.putDigest(tx)
	}
	for old := range catalog.ChecksOf(tx, instance) {
		switch {
		case r.lists(old.CheckID):
		case r.ReplaceChecks && definitions.Get(tx, key(old.CheckID)) != nil: // a maintenance check has no definition
			catalog.RemoveCheck(tx, Node, old.CheckID)
		default:
			catalog.PutCheck(tx, Node, old) // copies the instance's new tags
		}
	}
	for _, c := range r.Checks {
		c.put(tx, r.Takeover == nil)
	}
	if r.MaintenanceReason != "" {
		catalog.PutCheck(tx, Node, catalog.MaintenanceCheck(instance.ID, r.MaintenanceReason))
	}
	return nil, nil
}

// lists reports whether the registration has a check with this ID.
func (r *Register) lists(checkID string) bool {
	return slices.ContainsFunc(r.Checks, func(c Check) bool { return key(c.Row.CheckID) == key(checkID) })
}

func (r *Register) checkConflicts(tx *state.Tx) error {
	i := &r.Instance
	switch old := catalog.FindInstance(tx, Node, i.ID); {
	case old == nil && r.ChecksOnly:
		return rpc.Errorf(rpc.NotFound, "ServiceID %q does not exist", i.ID)
	case old == nil:
	case old.Service != i.Service:
		return rpc.Errorf(rpc.Conflict, "Service ID %q is already registered with the cluster by another service: "+
			"choose an ID that is unique in the datacenter", i.ID)
	case old.Address != i.Address && !r.ChecksOnly && !r.Takeover.isCurrent(tx):
		return errHeld(old)
	}
	return r.checkCheckIDs(tx)
}

// checkCheckIDs fails if another instance holds the ID of a check.
func (r *Register) checkCheckIDs(tx *state.Tx) error {
	for _, c := range r.Checks {
		if old := catalog.FindCheck(tx, Node, c.Row.CheckID); old != nil && !strings.EqualFold(old.ServiceID, r.Instance.ID) {
			return rpc.Errorf(rpc.Conflict, "Check ID %q is already registered with the cluster by another instance: "+
				"choose an ID that is unique in the datacenter", c.Row.CheckID)
		}
	}
	return nil
}

// put stores the check. With inherit, it takes the status and output of a replaced check of the same type, as on an agent.
func (c Check) put(tx *state.Tx, inherit bool) {
	if old := catalog.FindCheck(tx, Node, c.Row.CheckID); inherit && old != nil && old.Type == c.Row.Type {
		c.Row.Status, c.Row.Output = old.Status, old.Output
	}
	catalog.PutCheck(tx, Node, &c.Row)
	d := c.Definition // a copy, so that the table does not retain c.Row
	if !reflect.DeepEqual(&d, definitions.Get(tx, key(d.CheckID))) {
		definitions.Insert(tx, &d)
	}
}

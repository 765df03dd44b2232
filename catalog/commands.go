package catalog

import (
	"fmt"

	"lictor/internal/state"
)

//go:generate go tool msgp -o commands_gen.go -tests=false -io=false

// Register is the command that atomically writes a node and, optionally, an instance and checks. It is also the body of
// /v1/catalog/register. With SkipNodeUpdate, an existing node is left unchanged.
type Register struct {
	Datacenter      string
	ID              string
	Node            string
	Address         string
	TaggedAddresses map[string]string `msg:"TaggedAddresses,allownil"`
	NodeMeta        map[string]string `msg:"NodeMeta,allownil"`
	Service         *Instance
	Check           *Check
	Checks          []*Check `msg:"Checks,allownil"`
	SkipNodeUpdate  bool
	PeerName        string
	Locality        *Locality
}

func (r *Register) node() *Node {
	return &Node{ID: r.ID, Node: r.Node, Address: r.Address, Datacenter: r.Datacenter,
		TaggedAddresses: r.TaggedAddresses, Meta: r.NodeMeta, PeerName: r.PeerName, Locality: r.Locality}
}

// Apply returns no result. It fails without changes if the node's name is taken, a quota refuses the instance, or a check refers to
// an instance that is neither stored nor in the command.
func (r *Register) Apply(tx *state.Tx) (any, error) {
	if err := r.checkPreconditions(tx); err != nil {
		return nil, err
	}
	node := FindNode(tx, r.Node)
	if node == nil || !r.SkipNodeUpdate {
		var err error
		if node, err = PutNode(tx, r.node()); err != nil {
			return nil, fmt.Errorf("failed inserting node: %w", err)
		}
	}
	if r.Service != nil {
		PutChecked(tx, node.Node, r.Service)
	}
	for _, c := range r.Checks {
		if !maintenancePending(tx, node.Node, c.CheckID) {
			PutCheck(tx, node.Node, c)
		}
	}
	return nil, nil
}

// checkPreconditions finds the errors of Apply before anything is written.
func (r *Register) checkPreconditions(tx *state.Tx) error {
	if !r.SkipNodeUpdate {
		if err := r.node().checkNameConflict(tx); err != nil {
			return fmt.Errorf("failed inserting node: %w", err)
		}
	}
	for _, c := range r.Checks {
		if c.ServiceID == "" || r.Service != nil && state.FoldKey(r.Service.ID) == state.FoldKey(c.ServiceID) {
			continue
		}
		if err := c.RequireService(tx, r.Node); err != nil {
			return err
		}
	}
	return r.checkQuota(tx)
}

// Deregister is the command that removes an instance, a check or a whole node. It is also the body of /v1/catalog/deregister.
type Deregister struct {
	Datacenter string
	Node       string
	Address    string // accepted but ignored
	ServiceID  string
	CheckID    string
	PeerName   string
}

// Apply returns no result. Removing a missing row is not an error.
func (d *Deregister) Apply(tx *state.Tx) (any, error) {
	switch {
	case d.ServiceID != "":
		RemoveInstance(tx, d.Node, d.ServiceID)
	case d.CheckID != "":
		if !maintenancePending(tx, d.Node, d.CheckID) {
			RemoveCheck(tx, d.Node, d.CheckID)
		}
	default:
		RemoveNode(tx, d.Node)
	}
	return nil, nil
}

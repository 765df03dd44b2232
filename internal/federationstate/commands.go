package federationstate

import (
	"slices"
	"strings"

	"lictor/catalog"
	"lictor/internal/rpc"
	"lictor/internal/state"
)

//go:generate go tool msgp -o commands_gen.go -tests=false -io=false

// The limits of the table.
const (
	MaxDatacenters = 1024
	MaxGateways    = 1024    // in one state
	MaxStateBytes  = 4 << 20 // of one encoded state

	maxDatacenterName = 64
)

// Validate returns an error with the code rpc.Invalid if s cannot be stored. Call it before writing a Change.
func (s *State) Validate() error {
	invalid := func(format string, args ...any) error {
		return rpc.Errorf(rpc.Invalid, "invalid federation state: "+format, args...)
	}
	switch {
	case s == nil || s.Datacenter == "":
		return invalid("the datacenter is missing")
	case len(s.Datacenter) > maxDatacenterName || strings.ContainsFunc(s.Datacenter, invalidInDatacenter):
		return invalid("the datacenter must have 1 to %d letters, digits, dashes and underscores", maxDatacenterName)
	case len(s.MeshGateways) > MaxGateways:
		return invalid("datacenter %q has more than %d mesh gateways", s.Datacenter, MaxGateways)
	case slices.ContainsFunc(s.MeshGateways, incomplete):
		return invalid("a mesh gateway of datacenter %q lacks its node or service, or has an empty check", s.Datacenter)
	}
	encoded, err := s.MarshalMsg(nil)
	if err != nil {
		return invalid("%v", err)
	}
	if len(encoded) > MaxStateBytes {
		return invalid("the mesh gateways of datacenter %q take more than %d bytes", s.Datacenter, MaxStateBytes)
	}
	return nil
}

func invalidInDatacenter(r rune) bool {
	return !strings.ContainsRune("abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-_", r)
}

func incomplete(e *catalog.Entry) bool {
	return e == nil || e.Node == nil || e.Service == nil || slices.Contains(e.Checks, nil)
}

// Change deletes and then stores federation states. Write it only if Enabled.
type Change struct {
	// Upserts get their CreateIndex and ModifyIndex here. A PrimaryModifyIndex of 0, as in the primary datacenter, becomes the ModifyIndex.
	Upserts []*State
	Deletes []string // datacenters
}

// Apply fails, and changes nothing, if a state has no datacenter or the table would exceed MaxDatacenters.
func (c *Change) Apply(tx *state.Tx) (any, error) {
	if err := c.check(tx); err != nil {
		return nil, err
	}
	for _, datacenter := range c.Deletes {
		Table.Delete(tx, &State{Datacenter: datacenter})
	}
	for _, s := range c.Upserts {
		row := *s
		row.CreateIndex, row.ModifyIndex = tx.Index(), tx.Index()
		if row.PrimaryModifyIndex == 0 {
			row.PrimaryModifyIndex = tx.Index()
		}
		if old := Stored(tx, s.Datacenter); old != nil {
			row.CreateIndex = old.CreateIndex
		}
		Table.Insert(tx, &row)
	}
	return nil, nil
}

func (c *Change) check(tx *state.Tx) error {
	after := map[string]bool{}
	for s := range Table.All(tx) {
		after[state.FoldKey(s.Datacenter)] = true
	}
	for _, datacenter := range c.Deletes {
		delete(after, state.FoldKey(datacenter))
	}
	for _, s := range c.Upserts {
		if s == nil || s.Datacenter == "" {
			return rpc.Errorf(rpc.Invalid, "invalid federation state: the datacenter is missing")
		}
		after[state.FoldKey(s.Datacenter)] = true
	}
	if len(after) > MaxDatacenters {
		return rpc.Errorf(rpc.Invalid, "cannot store the federation states of more than %d datacenters", MaxDatacenters)
	}
	return nil
}

package federationstate

import (
	"cmp"
	"fmt"

	"lictor/catalog"
	"lictor/internal/snapshot/consulsnap"
	"lictor/internal/state"
)

// Import stores a federation state from a Consul snapshot. Call it only if Enabled. An invalid state is dropped and does not fail the
// import, because its datacenter can report it again.
func Import(tx *state.Tx, f consulsnap.Fields) error {
	f = f.Struct("State")
	s, err := decodeSaved(f)
	if err == nil {
		err = s.Validate()
	}
	if err != nil {
		return fmt.Errorf("%w federation state of datacenter %.64q: dropped it: %s", consulsnap.ErrChanged, f.String("Datacenter"), err.Error())
	}
	s.CreateIndex, s.ModifyIndex = cmp.Or(s.CreateIndex, tx.Index()), cmp.Or(s.ModifyIndex, tx.Index())
	Table.Insert(tx, s)
	return nil
}

func decodeSaved(f consulsnap.Fields) (*State, error) {
	updated, err := f.Time("UpdatedAt")
	if err != nil {
		return nil, err
	}
	s := &State{Datacenter: f.String("Datacenter"), UpdatedAt: updated,
		PrimaryModifyIndex: f.Uint("PrimaryModifyIndex"), CreateIndex: f.Uint("CreateIndex"), ModifyIndex: f.Uint("ModifyIndex")}
	for _, saved := range f.Structs("MeshGateways") {
		gateway, err := catalog.DecodeSavedEntry(saved)
		if err != nil {
			return nil, err
		}
		s.MeshGateways = append(s.MeshGateways, gateway)
	}
	return s, nil
}

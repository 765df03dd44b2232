package server

import (
	"slices"

	"lictor/internal/state"
	"lictor/raftstore"
)

// carriers is a raftstore.Carrier that runs those of several domains.
type carriers []raftstore.Carrier

func (all carriers) HasRows(tx *state.Tx) bool {
	return slices.ContainsFunc(all, func(c raftstore.Carrier) bool { return c.HasRows(tx) })
}

func (all carriers) IsRow(row state.Row) bool {
	return slices.ContainsFunc(all, func(c raftstore.Carrier) bool { return c.IsRow(row) })
}

func (all carriers) Pause() func() {
	var paused []func()
	for _, c := range all {
		paused = append(paused, c.Pause())
	}
	return func() {
		for _, resume := range paused {
			resume()
		}
	}
}

func (all carriers) Carry(tx, current *state.Tx) {
	for _, c := range all {
		c.Carry(tx, current)
	}
}

package kv

import (
	"fmt"
	"strings"

	"lictor/internal/snapshot/consulsnap"
	"lictor/internal/state"
)

// Import stores a KV entry from a Consul snapshot.
func Import(tx *state.Tx, f consulsnap.Fields) error {
	e := &Entry{Key: f.String("Key"), Flags: f.Uint("Flags"), Session: strings.ToLower(f.String("Session")), LockIndex: f.Uint("LockIndex"),
		CreateIndex: f.Uint("CreateIndex"), ModifyIndex: f.Uint("ModifyIndex")}
	if v := f.String("Value"); v != "" {
		e.Value = []byte(v)
	}
	if e.Key == "" {
		return fmt.Errorf("%w: KV entry has no key", consulsnap.ErrDamaged)
	}
	Entries.Insert(tx, e)
	return nil
}

// ImportTombstone stores a tombstone from a Consul snapshot.
func ImportTombstone(tx *state.Tx, f consulsnap.Fields) error {
	t := &Tombstone{Key: f.String("Key"), Index: f.Uint("ModifyIndex")}
	if t.Key == "" {
		return fmt.Errorf("%w: tombstone has no key", consulsnap.ErrDamaged)
	}
	Tombstones.Insert(tx, t)
	return nil
}

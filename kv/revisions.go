package kv

import (
	"lictor/internal/state"
	"lictor/kv/revision"
)

// InitialRevision describes an entry that has no stored revision. It returns nil for a nil entry.
func (e *Entry) InitialRevision() *revision.Revision {
	if e == nil {
		return nil
	}
	return &revision.Revision{Key: e.Key, Index: e.ModifyIndex, Op: revision.OpInitial, Value: e.Value, Flags: e.Flags,
		CreateIndex: e.CreateIndex, TTL: e.TTL, TTLKnown: true, Locked: e.Session != "" || e.LockIndex > 0}
}

// Overwrite sets the value, flags and TTL of a key for a rollback. Unlike Set, it leaves the lock and LockIndex alone.
func Overwrite(tx *state.Tx, e *Entry) {
	old := Entries.Get(tx, e.Key)
	if old != nil {
		e.Session, e.LockIndex = old.Session, old.LockIndex
	}
	store(tx, old, e)
}

// recordChange adds a revision if history is enabled for the key. old is nil for a new key, and e is nil for a deletion,
// which must not have its tombstone yet.
func recordChange(tx *state.Tx, key string, old, e *Entry) {
	setting := revision.SettingFor(tx, key)
	if setting == nil {
		return
	}
	after := revision.Revision{Key: key, Op: revision.OpDelete}
	if e != nil {
		after = *e.InitialRevision()
		after.Op = revision.OpSet
	} else {
		after.CreateIndex, after.AbsentSince = old.CreateIndex, ReapedUpTo(tx)
		if t := Tombstones.Get(tx, key); t != nil {
			after.AbsentSince = max(after.AbsentSince, t.Index)
		}
	}
	setting.Record(tx, old.InitialRevision(), after)
}

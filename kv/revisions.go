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

// recordWrite adds a revision if history is enabled for the key. old is nil for a new key.
func recordWrite(tx *state.Tx, old, e *Entry) {
	setting := revision.SettingFor(tx, e.Key)
	if setting == nil {
		return
	}
	after := *e.InitialRevision()
	after.Op = revision.OpSet
	setting.Record(tx, old.InitialRevision(), after)
}

// recordDeletion is recordWrite for a deleted key, which must not have its tombstone yet. hold is nil unless the delete is recursive.
func recordDeletion(tx *state.Tx, old *Entry, hold *revision.TreeHold) {
	setting := revision.SettingFor(tx, old.Key)
	if setting == nil {
		return
	}
	after := revision.Revision{Key: old.Key, Op: revision.OpDelete, CreateIndex: old.CreateIndex, AbsentSince: ReapedUpTo(tx)}
	if t := Tombstones.Get(tx, old.Key); t != nil {
		after.AbsentSince = max(after.AbsentSince, t.Index)
	}
	if hold == nil {
		setting.Record(tx, old.InitialRevision(), after)
		return
	}
	hold.Record(tx, setting, old.InitialRevision(), after)
}

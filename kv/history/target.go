package history

import (
	"slices"
	"strings"

	"lictor/internal/rpc"
	"lictor/internal/state"
	"lictor/kv"
	"lictor/kv/revision"
)

// A target is a range of log indexes that holds the one to roll back to. A time gives a range, because not every log entry has
// one. The plan acts on a key only if it had the same state at both ends.
type target struct{ low, high uint64 }

// checkRestore refuses a target before the last snapshot restore. The stored history is that of the snapshot, which lacks the
// writes after it and may come from another cluster.
func (to target) checkRestore(tx *state.Tx) error {
	restored := tx.Restored()
	switch {
	case to.low >= restored:
		return nil
	case to.high >= restored:
		return rpc.Errorf(rpc.Invalid, "KV history cannot tell whether that time is before the snapshot restore at index %d: "+
			"if it is after the restore, roll back to index %d", restored, to.high)
	}
	return rpc.Errorf(rpc.Invalid, "the target is before the snapshot restore at index %d, so KV history cannot reconstruct it: "+
		"choose a later target, or roll back from a snapshot", restored)
}

// settingsOver returns the settings that apply to any key under a prefix.
func settingsOver(tx *state.Tx, prefix string) []*revision.Setting {
	enclosing := revision.SettingFor(tx, prefix)
	return slices.DeleteFunc(revision.Settings(tx), func(s *revision.Setting) bool { return s != enclosing && !strings.HasPrefix(s.Prefix, prefix) })
}

// mayMissKeys reports whether a key may have existed at the target and left neither a revision nor a tombstone.
func (to target) mayMissKeys(tx *state.Tx, prefix string, settings []*revision.Setting) bool {
	if to.low >= kv.ReapedUpTo(tx) { // every later deletion still has its tombstone
		return false
	}
	if revision.SettingFor(tx, prefix) == nil { // some keys have no history
		return true
	}
	return slices.ContainsFunc(settings, func(s *revision.Setting) bool { return to.low < s.Horizon(tx) })
}

// stateOf returns the state that a key had at the target, or nil if it did not exist. known is false unless that is certain.
func (to target) stateOf(tx *state.Tx, key string, past revision.Past) (was *revision.Revision, known bool) {
	was, known = stateAt(tx, key, past, to.low)
	if !known || to.high == to.low {
		return was, known
	}
	later, known := stateAt(tx, key, past, to.high)
	switch {
	case !known:
		return nil, false
	case was == nil || later == nil:
		return nil, was == later
	}
	return was, was.Index == later.Index
}

// stateAt is stateOf for one index.
func stateAt(tx *state.Tx, key string, past revision.Past, index uint64) (was *revision.Revision, known bool) {
	if r := past.At(index); r != nil {
		if r.Deleted() {
			return nil, true
		}
		return r, true
	}
	e := kv.Entries.Get(tx, key)
	if e != nil && e.ModifyIndex <= index {
		return e.InitialRevision(), true
	}
	tombstone := kv.Tombstones.Get(tx, key)
	if e == nil && tombstone != nil && tombstone.Index <= index {
		return nil, true
	}
	return nil, past.AbsentAt(index) || createdAfter(tx, key, past, index)
}

// createdAfter reports whether a key was certainly created after an index, and no earlier key of that name was deleted since then.
func createdAfter(tx *state.Tx, key string, past revision.Past, index uint64) bool {
	setting := revision.SettingFor(tx, key)
	if setting == nil {
		return false
	}
	tombstone := kv.Tombstones.Get(tx, key)
	deletedSince := tombstone != nil && tombstone.Index > index
	mayBeDeleted := deletedSince || index < kv.ReapedUpTo(tx)
	if mayBeDeleted && index < setting.Horizon(tx) { // the deletion may have lost its revision
		return false
	}
	if past.CreatedAfter(index) {
		return true
	}
	if past.HasDeletion() {
		return false
	}
	e := kv.Entries.Get(tx, key)
	return e == nil || e.CreateIndex > index
}

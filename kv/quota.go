package kv

import (
	"lictor/internal/quota"
	"lictor/internal/state"
	"lictor/kv/revision"
)

// quotaChange describes the replacement of old with e. Either may be nil.
func quotaChange(old, e *Entry) quota.Change {
	return quota.Change{Old: old.quotaItem(), New: e.quotaItem()}
}

func (e *Entry) quotaItem() quota.Item {
	if e == nil {
		return quota.Item{}
	}
	return quota.Item{Name: e.Key, Size: quota.Size{Count: 1, Bytes: int64(len(e.Key) + len(e.Value))}}
}

// Admit returns a *quota.Refusal if writing e would exceed a quota. Otherwise the command must go on to write e.
func Admit(tx *state.Tx, e *Entry) error {
	if !quota.Keys.Active(tx) {
		return nil
	}
	c := quotaChange(Entries.Get(tx, e.Key), e)
	if err := quota.Keys.Check(tx, c); err != nil {
		return err
	}
	if err := AdmitName(tx, e.Key); err != nil {
		return err
	}
	quota.Keys.Report(tx, c)
	return nil
}

// AdmitName returns a *quota.Refusal if writing a key could lead to one more tombstone under a quota that has too many.
func AdmitName(tx *state.Tx, key string) error {
	if !quota.Keys.Active(tx) {
		return nil
	}
	if err := quota.Keys.CheckTombstones(tx, key); err != nil && ChangedAt(tx, key) == 0 {
		return err
	}
	return nil
}

// AdmitRollback returns a *quota.Refusal if a rollback that writes e would exceed a quota by more than it may.
func AdmitRollback(tx *state.Tx, e *Entry) error {
	return quota.Keys.CheckRollback(tx, quotaChange(Entries.Get(tx, e.Key), e))
}

func countsTombstones(tx *state.Tx) bool { return quota.Keys.Active(tx) && revision.Bounded(tx) }

// TombstoneBytes scans the tombstones under a prefix and returns what they count in a quota, which is 0 before StartBounds.
func TombstoneBytes(tx *state.Tx, prefix string) (size int64) {
	if !revision.Bounded(tx) {
		return 0
	}
	for t := range Tombstones.Prefix(tx, "id", prefix) {
		size += quota.TombstoneSize(t.Key)
	}
	return size
}

// StartBounds is revision.StartBounds, and also makes quotas count tombstones.
func StartBounds(tx *state.Tx) {
	revision.StartBounds(tx)
	for a := range quota.Keys.Accounts.All(tx) {
		counted := *a
		counted.Tombstones = TombstoneBytes(tx, a.Prefix)
		quota.Keys.Accounts.Insert(tx, &counted)
	}
}

// recordUsage updates the usage of quotas. old is nil for a new key, and e is nil for a deletion.
func recordUsage(tx *state.Tx, old, e *Entry) {
	if quota.Keys.Active(tx) {
		quota.Keys.Record(tx, quotaChange(old, e))
	}
}

// SizeOf scans the keys under a prefix.
func SizeOf(tx *state.Tx, prefix string) (size quota.Size) {
	for e := range Entries.Prefix(tx, "id", prefix) {
		size.Count++
		size.Bytes += e.quotaItem().Size.Bytes
	}
	return size
}

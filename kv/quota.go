package kv

import (
	"lictor/internal/quota"
	"lictor/internal/state"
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
	quota.Keys.Report(tx, c)
	return nil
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

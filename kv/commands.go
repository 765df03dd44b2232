package kv

import (
	"slices"

	"lictor/internal/quota"
	"lictor/internal/state"
	"lictor/kv/revision"
)

//msgp:ignore Removal
//go:generate go tool msgp -o commands_gen.go -tests=false -io=false

// Put is the command that writes a key. With CAS, it writes only if the key's ModifyIndex equals Index; an Index of 0 requires that
// the key does not exist.
type Put struct {
	Key   string
	Flags uint64
	Value []byte `msg:"Value,allownil,zerocopy"` // see state.Borrower
	CAS   bool
	Index uint64
	TTL   string `msg:"TTL,omitempty"` // the key expires this long after its last write; "" means never
}

// minValueToOverhead is how many times larger than the rest of its log entry a value must be to be stored without a copy.
const minValueToOverhead = 16

// Detach implements state.Borrower.
func (p *Put) Detach(bufferSize int) {
	if overhead := bufferSize - len(p.Value); overhead > len(p.Value)/minValueToOverhead {
		p.Value = slices.Clone(p.Value)
	}
	p.Value = slices.Clip(p.Value)
}

// Apply returns a bool that reports whether the key was written. It fails without changes if a quota refuses the write.
func (p *Put) Apply(tx *state.Tx) (any, error) {
	if p.CAS && !CASMatches(Entries.Get(tx, p.Key), p.Index) {
		return false, nil
	}
	e := &Entry{Key: p.Key, Flags: p.Flags, Value: p.Value, TTL: p.TTL}
	if err := Admit(tx, e); err != nil {
		return false, err
	}
	Set(tx, e)
	return true, nil
}

// CASMatches reports whether a check-and-set with this index may replace old, which is nil for a new key.
func CASMatches(old *Entry, index uint64) bool {
	if old == nil {
		return index == 0
	}
	return old.ModifyIndex == index
}

// Set writes e and returns the stored entry. An existing lock stays with its session, but LockIndex is reset, as in Consul. Writing
// an identical entry is a no-op.
func Set(tx *state.Tx, e *Entry) *Entry {
	old := Entries.Get(tx, e.Key)
	if old != nil {
		e.Session = old.Session
	}
	return store(tx, old, e)
}

// store sets the indexes of e, writes it over old (nil for a new key) and returns it. If nothing would change, it returns old.
func store(tx *state.Tx, old, e *Entry) *Entry {
	if len(e.Value) == 0 {
		e.Value = nil
	}
	if e.same(old) {
		return old
	}
	e.CreateIndex, e.ModifyIndex = tx.Index(), tx.Index()
	if old != nil {
		e.CreateIndex = old.CreateIndex
	}
	Entries.Insert(tx, e)
	recordUsage(tx, old, e)
	recordWrite(tx, old, e)
	return e
}

// Delete is the command that removes a key or, with Recurse, all keys with the prefix Key. With CAS, it succeeds only if the key's
// ModifyIndex equals Index or the key does not exist.
type Delete struct {
	Key     string
	Recurse bool
	CAS     bool
	Index   uint64
}

// Apply returns a Removal with Recurse, and otherwise a bool that is false if the check-and-set failed.
func (d *Delete) Apply(tx *state.Tx) (any, error) {
	if d.Recurse {
		return RemoveTree(tx, d.Key), nil
	}
	old := Entries.Get(tx, d.Key)
	if d.CAS && old != nil && (d.Index == 0 || old.ModifyIndex != d.Index) {
		return false, nil
	}
	Remove(tx, d.Key)
	return true, nil
}

// Remove deletes a key, if it exists, and leaves a tombstone.
func Remove(tx *state.Tx, key string) {
	e := Entries.Get(tx, key)
	if e == nil {
		return
	}
	Entries.Delete(tx, e)
	recordRemoval(tx, e, nil)
}

// recordRemoval updates the quotas, the history and the tombstones for a deleted entry. hold is nil unless the delete is recursive.
func recordRemoval(tx *state.Tx, e *Entry, hold *revision.TreeHold) {
	recordUsage(tx, e, nil)
	recordDeletion(tx, e, hold)
	if countsTombstones(tx) && Tombstones.Get(tx, e.Key) == nil {
		quota.Keys.RecordTombstone(tx, e.Key, 1)
	}
	Tombstones.Insert(tx, &Tombstone{e.Key, tx.Index()})
}

// A Removal describes a recursive delete that has been applied.
type Removal struct {
	Prefix string
	Count  int    // of deleted keys
	Index  uint64 // of the log entry
}

// RemoveTree deletes all keys that begin with prefix. KV history holds their values, so that the deletion can be undone as a whole.
func RemoveTree(tx *state.Tx, prefix string) Removal {
	removal := Removal{Prefix: prefix, Index: tx.Index()}
	var hold revision.TreeHold
	Entries.DeleteFunc(tx, prefix, func(e *Entry) bool {
		removal.Count++
		recordRemoval(tx, e, &hold)
		return true
	})
	hold.Finish(tx, quota.Keys.Enclosing(tx, prefix)) // a tenant cannot multiply its holds by deleting many prefixes
	return removal
}

// ReapTombstones is the command that removes the tombstones up to a Raft index, once no blocking query needs them.
type ReapTombstones struct {
	UpTo uint64
}

// Apply deletes the tombstones.
func (r *ReapTombstones) Apply(tx *state.Tx) (any, error) {
	reaped, counted := false, countsTombstones(tx)
	Tombstones.DeleteFunc(tx, "", func(t *Tombstone) bool {
		due := t.Index <= r.UpTo
		reaped = reaped || due
		if due && counted {
			quota.Keys.RecordTombstone(tx, t.Key, -1)
		}
		return due
	})
	if reaped {
		reapMarks.Insert(tx, &ReapMark{r.UpTo})
	}
	return nil, nil
}

// Package revision stores the revisions of KV entries and enforces their retention limits. Package kv records changes here;
// package history serves them.
package revision

import (
	"bytes"
	"encoding/binary"
	"iter"
	"slices"
	"strings"

	"lictor/internal/state"
)

//go:generate go tool msgp -o revision_gen.go -tests=false -io=false -unexported

// The values of Revision.Op.
const (
	OpInitial  = "initial" // a value whose write was not recorded, or is no longer retained
	OpSet      = "set"
	OpRollback = "rollback"
	OpDelete   = "delete"
	OpExpire   = "expire"
)

// A Revision is the state of a key after the Raft log entry at Index.
type Revision struct {
	Key        string
	Index      uint64
	Op         string
	Value      []byte `msg:"Value,allownil"`
	Flags      uint64
	Time       string `json:",omitempty"` // RFC 3339
	AccessorID string `json:",omitempty"`
	Author     string `json:",omitempty" msg:"Author,omitempty"` // the description that the token had
	Note       string `json:",omitempty" msg:"Note,omitempty"`

	// The remaining fields are stored only after StartBounds.
	TTL      string `json:",omitempty" msg:"TTL,omitempty"`
	TTLKnown bool   `json:",omitempty" msg:"TTLKnown,omitempty"` // an empty TTL means that the key had none
	Locked   bool   `json:",omitempty" msg:"Locked,omitempty"`   // a session held or had held the key

	// CreateIndex is that of the entry that was written or deleted. A deletion also records that the key did not exist from
	// AbsentSince until then. Both outlive the revision that created the key, and its earlier tombstone.
	CreateIndex uint64 `json:"-" msg:"CreateIndex,omitempty"`
	AbsentSince uint64 `json:"-" msg:"AbsentSince,omitempty"`
}

// TTLOr returns the revision's TTL, or fallback if it was not recorded.
func (r *Revision) TTLOr(fallback string) string {
	if r.TTLKnown {
		return r.TTL
	}
	return fallback
}

// SameState reports whether two revisions have the same value, flags and TTL.
func (r *Revision) SameState(other *Revision) bool {
	return r.Flags == other.Flags && r.TTL == other.TTL && bytes.Equal(r.Value, other.Value)
}

// storable returns a revision without the fields that the setting does not store yet. It returns nil for nil.
func (w *writer) storable(r *Revision) *Revision {
	if r == nil || w.used.Bounded {
		return r
	}
	stripped := *r
	stripped.TTL, stripped.TTLKnown, stripped.Locked = "", false, false
	stripped.CreateIndex, stripped.AbsentSince = 0, 0
	return &stripped
}

// Deleted reports whether the revision removed the key.
func (r *Revision) Deleted() bool { return r.Op == OpDelete || r.Op == OpExpire }

// revisionOverhead is the Size of an empty revision.
const revisionOverhead = 256

// Size is what the revision counts towards Setting.MaxBytes. Eviction depends on it, so it must never change.
func (r *Revision) Size() int64 {
	return int64(len(r.Key) + len(r.Value) + len(r.Author) + len(r.Note) + revisionOverhead)
}

// A Setting enables history for the keys under a prefix. The longest matching prefix applies.
type Setting struct {
	Prefix       string
	MaxRevisions int    // per key, including the current one
	MaxAge       string // a duration, counted from when a revision was replaced
	MaxBytes     int64  // for all keys to which the setting applies, not counting held revisions
	Usage        *Usage `json:",omitempty" msg:"Usage,omitempty"` // set in responses, never stored
}

// Usage says how much of a setting's limit is used.
type Usage struct {
	Bytes        int64  // counted against MaxBytes
	HeldBytes    int64  // exempt from it; includes the memory overhead of each revision
	Evicted      uint64 // revisions that the byte limit has evicted
	LastEviction string // RFC 3339, or ""
}

// A record is a stored revision.
type record struct {
	Revision Revision
	Prefix   string // of the setting that applies
	Since    int64  // Unix nanoseconds at which it was replaced, or written if it is the newest

	// The remaining fields are set only once the setting's undo has started.
	Replaced  uint64 `msg:"Replaced,omitempty"`  // index of the next revision, which may be evicted first; 0 if unknown or none
	Created   bool   `msg:"Created,omitempty"`   // the key did not exist before this revision's log entry
	Recreated bool   `msg:"Recreated,omitempty"` // the log entry deleted the key and then wrote it
	Class     class  `msg:"Class,omitempty"`
	Pinned    bool   `msg:"Pinned,omitempty"` // the state before a recursive delete or a rollback; implies the class held

	// Overwritten marks the key's previous value, and implies the class held. It is set only after StartBounds.
	Overwritten bool `msg:"Overwritten,omitempty"`
}

// A class decides when the byte limit evicts a record. Each class is in order of age.
type class uint8

const (
	ordinary class = iota
	large          // evicted first while such records take more than half of MaxBytes
	held           // exempt from MaxBytes for HoldTime
)

// A usage is the bookkeeping of a setting. It has its own table so that writes do not wake all queries on the setting.
type usage struct {
	Prefix  string
	Bytes   int64
	Enabled int64 // Unix nanoseconds

	// Started is set by StartUndo. Without it, the setting follows the rules of release 0.2.0 and the other fields stay zero.
	Started    *mark  `msg:"Started,omitempty"`
	Horizon    uint64 `msg:"Horizon,omitempty"` // every deletion after this index still has its revision
	Removed    *mark  `msg:"Removed,omitempty"` // the newest revision that was removed
	LargeBytes int64  `msg:"LargeBytes,omitempty"`
	HeldBytes  int64  `msg:"HeldBytes,omitempty"`
	Evicted    uint64 `msg:"Evicted,omitempty"`   // revisions that the byte limit evicted
	EvictedAt  int64  `msg:"EvictedAt,omitempty"` // Unix nanoseconds

	// Bounded is set by StartBounds. Without it, the setting follows the rules of release 0.3.0.
	Bounded bool `msg:"Bounded,omitempty"`
}

// A mark ties a log index to the leader's clock.
type mark struct {
	Index uint64
	Time  int64 // Unix nanoseconds
}

var (
	settings = state.NewTable("kv-history-settings", func(s *Setting) string { return exact(s.Prefix) })
	usages   = state.NewTable("kv-history-usage", func(u *usage) string { return exact(u.Prefix) })
	records  = state.NewTable("kv-history", (*record).id,
		state.Index[record]{Name: "age", Keys: state.One((*record).age)})
)

func (r *record) id() string { return recordID(r.Revision.Key, r.Revision.Index) }

// age returns the key of the age index, which begins with classKey.
func (r *record) age() string {
	return escape(r.Prefix) + keyEnd + string([]byte{byte(r.Class)}) + sortable(uint64(r.Since)) + sortable(r.Revision.Index)
}

func recordID(key string, index uint64) string { return escape(key) + keyEnd + sortable(index) }

// keyEnd follows an escaped key.
const keyEnd = "\x00\x00"

// escape and exact replace state.Key, because KV keys may contain NUL. Both preserve order.
func escape(prefix string) string { return strings.ReplaceAll(prefix, "\x00", "\x00\x01") }
func exact(key string) string     { return escape(key) + keyEnd }

func classKey(prefix string, c class) string {
	return escape(prefix) + keyEnd + string([]byte{byte(c)})
}

func sortable(n uint64) string { return string(binary.BigEndian.AppendUint64(make([]byte, 0, 8), n)) }

// Tables lists the package's tables.
func Tables() []state.AnyTable { return []state.AnyTable{settings, usages, records} }

// Enabled reports whether any prefix has history. It neither locks nor allocates.
func Enabled(db *state.DB) bool { return !settings.Empty(db) }

// Changed returns the index of the last change to any setting or revision. It is not watched.
func Changed(tx *state.Tx) uint64 { return tx.Unwatched().Changed(settings.Name(), records.Name()) }

// Settings returns all settings, sorted by prefix.
func Settings(tx *state.Tx) []*Setting { return slices.Collect(settings.All(tx)) }

// SettingAt returns the setting of exactly this prefix, or nil.
func SettingAt(tx *state.Tx, prefix string) *Setting { return settings.Get(tx, exact(prefix)) }

// SettingFor returns the setting that applies to a key, or nil.
func SettingFor(tx *state.Tx, key string) *Setting {
	if settings.Last(tx, "id") == nil {
		return nil
	}
	var longest *Setting
	for s := range settings.All(tx) {
		if strings.HasPrefix(key, s.Prefix) {
			longest = s
		}
	}
	return longest
}

// Of returns the stored revisions of a key, newest first. The result is never nil.
func Of(tx *state.Tx, key string) []*Revision {
	all := []*Revision{}
	for _, r := range slices.Backward(recordsOf(tx, key)) {
		all = append(all, &r.Revision)
	}
	return all
}

// Count returns the number of stored revisions of the keys under a prefix.
func Count(tx *state.Tx, prefix string) (n int) {
	for range records.Prefix(tx, "id", escape(prefix)) {
		n++
	}
	return n
}

// Count returns the number of stored revisions to which the setting applies.
func (s *Setting) Count(tx *state.Tx) (n int) {
	for range records.Prefix(tx, "age", exact(s.Prefix)) {
		n++
	}
	return n
}

// Newest yields the newest stored revision of each key under a prefix, sorted by key.
func Newest(tx *state.Tx, prefix string) iter.Seq[*Revision] {
	return func(yield func(*Revision) bool) {
		var last *Revision
		for r := range records.Prefix(tx, "id", escape(prefix)) {
			if last != nil && last.Key != r.Revision.Key && !yield(last) {
				return
			}
			last = &r.Revision
		}
		if last != nil {
			yield(last)
		}
	}
}

// keys yields the records of each key to which the setting applies, or would apply once it is enabled. They are oldest first, and
// the slice is reused.
func (s *Setting) keys(tx *state.Tx) iter.Seq[[]*record] {
	return func(yield func([]*record) bool) {
		var ofKey []*record
		for r := range records.Prefix(tx, "id", escape(s.Prefix)) {
			if len(r.Prefix) > len(s.Prefix) {
				continue
			}
			if len(ofKey) > 0 && ofKey[0].Revision.Key != r.Revision.Key {
				if !yield(ofKey) {
					return
				}
				ofKey = ofKey[:0]
			}
			ofKey = append(ofKey, r)
		}
		if len(ofKey) > 0 {
			yield(ofKey)
		}
	}
}

// recordsOf returns the records of a key, oldest first.
func recordsOf(tx *state.Tx, key string) []*record {
	return records.List(tx, "id", exact(key))
}

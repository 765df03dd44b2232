// Package kv implements the key/value store: its types, tables, Raft commands and queries. It records which session
// locks a key; package session manages the sessions.
package kv

import (
	"bytes"

	"lictor/internal/quota"
	"lictor/internal/state"
	"lictor/kv/revision"
)

//go:generate go tool msgp -o kv_gen.go -tests=false -io=false

// An Entry is a key and its value, in both the API and the state store. An empty Value is nil.
type Entry struct {
	LockIndex   uint64 // number of times the lock has been acquired
	Key         string
	Flags       uint64 // opaque to the server
	Value       []byte `msg:"Value,allownil"`
	Session     string `json:",omitempty"`                     // ID of the session that holds the lock
	TTL         string `json:",omitempty" msg:"TTL,omitempty"` // the key expires this long after its last write; "" means never
	CreateIndex uint64
	ModifyIndex uint64
}

// same reports whether writing e over old would be a no-op. A write with a TTL never is, because it restarts the TTL.
func (e *Entry) same(old *Entry) bool {
	return old != nil && e.TTL == "" && old.TTL == "" && old.Key == e.Key && old.Flags == e.Flags && old.Session == e.Session &&
		old.LockIndex == e.LockIndex && bytes.Equal(old.Value, e.Value)
}

// A Tombstone records that a key was deleted at Index, so that the deletion advances the index of blocking queries on the key's
// prefixes.
type Tombstone struct {
	Key   string
	Index uint64
}

// The KV tables.
var (
	Entries = state.Packed(state.NewTable("kvs", func(e *Entry) string { return e.Key },
		state.Index[Entry]{Name: "session", Keys: state.One(func(e *Entry) string {
			if e.Session == "" {
				return ""
			}
			return state.Key(e.Session)
		})},
		state.Index[Entry]{Name: "ttl", Keys: state.One(func(e *Entry) string {
			if e.TTL == "" {
				return ""
			}
			return hasTTLKey
		})},
	).Track("id"), entryPacking)
	Tombstones = state.Packed(state.NewTable("tombstones", func(t *Tombstone) string { return t.Key }), tombstonePacking)
	reapMarks  = state.NewTable("forgotten-tombstones", func(*ReapMark) string { return state.Key("kv") })
)

// Tables lists the tables that KV commands write.
func Tables() []state.AnyTable {
	return append([]state.AnyTable{Entries, Tombstones, reapMarks, quota.Keys.Accounts}, revision.Tables()...)
}

// A ReapMark records the Raft index up to which tombstones have been reaped.
type ReapMark struct{ Index uint64 }

// ReapedUpTo returns the Raft index after which every deletion still has its tombstone, or 0 if none has been reaped. It adds no
// watch.
func ReapedUpTo(tx *state.Tx) uint64 {
	if mark := reapMarks.Get(tx.Unwatched(), state.Key("kv")); mark != nil {
		return mark.Index
	}
	return 0
}

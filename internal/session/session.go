// Package session stores sessions and invalidates them when their node, health checks or TTL require it, releasing
// their KV locks. It contains the tables, Raft commands, queries, and the leader's TTL and lock-delay timers.
package session

import (
	"encoding/json"
	"iter"
	"strings"
	"time"

	"lictor/internal/state"
	"lictor/kv"
)

//go:generate go tool msgp -o session_gen.go -tests=false -io=false
//msgp:ignore Invalidated

// A Session ties locks to the health of a node and its checks. The API and the state store use the same type.
type Session struct {
	ID            string
	Name          string
	Node          string
	NodeChecks    CheckIDs
	ServiceChecks []ServiceCheck `msg:"ServiceChecks,allownil"`
	Checks        []string       `json:",omitempty" msg:"Checks,allownil"` // legacy field for both node checks and service checks
	LockDelay     time.Duration
	Behavior      string
	TTL           string // as the client sent it; "" means none
	CreateIndex   uint64
	ModifyIndex   uint64

	// NullNodeChecks renders an empty NodeChecks as null, as the client sent it. It is a separate field because older
	// servers cannot decode a nil list. They skip this field, so no command may depend on it.
	NullNodeChecks bool `json:"-" msg:"NullNodeChecks,omitempty"`
	// Agent is the node for which a session on the checks of cluster registrations was requested. The session rules of both
	// Agent and Node grant access to it. It is empty for other sessions.
	Agent string `json:"-" msg:"Agent,omitempty"`
}

// MarshalJSON encodes the session for the HTTP API.
func (s *Session) MarshalJSON() ([]byte, error) {
	type fields Session
	if !s.NullNodeChecks {
		return json.Marshal((*fields)(s))
	}
	return json.Marshal(struct {
		*fields
		NodeChecks []string
	}{fields: (*fields)(s)})
}

// CheckIDs is a list of check IDs.
type CheckIDs []string

// MarshalJSON encodes nil as [].
func (c CheckIDs) MarshalJSON() ([]byte, error) {
	if c == nil {
		return []byte("[]"), nil
	}
	return json.Marshal([]string(c))
}

// A ServiceCheck names a check of a service on the session's node.
type ServiceCheck struct {
	ID        string
	Namespace string
}

// The values of Session.Behavior, which decides whether invalidation unlocks or deletes the session's keys.
const (
	KeysRelease = "release"
	KeysDelete  = "delete"
)

// Sessions is the table of sessions.
var Sessions = state.NewTable("sessions", func(s *Session) string { return s.ID },
	state.Index[Session]{Name: "node", Keys: state.One(func(s *Session) string { return state.FoldKey(s.Node) })},
	state.Index[Session]{Name: "check", Keys: (*Session).checkKeys})

// Tables lists the package's tables.
func Tables() []state.AnyTable { return []state.AnyTable{Sessions} }

// allChecks iterates over the IDs of all checks that the session depends on. It may yield duplicates.
func (s *Session) allChecks() iter.Seq[string] {
	return func(yield func(string) bool) {
		for _, list := range [][]string{s.NodeChecks, s.Checks} {
			for _, id := range list {
				if !yield(id) {
					return
				}
			}
		}
		for _, c := range s.ServiceChecks {
			if !yield(c.ID) {
				return
			}
		}
	}
}

func (s *Session) checkKeys() []string {
	var keys []string
	seen := map[string]bool{}
	for id := range s.allChecks() {
		if k := state.FoldKey(s.Node, id); !seen[k] {
			seen[k] = true
			keys = append(keys, k)
		}
	}
	return keys
}

// ttl returns the session's TTL, or 0 if it has none.
func (s *Session) ttl() time.Duration {
	d, err := time.ParseDuration(s.TTL)
	if err != nil { // TTL is empty; Service.Create rejects other invalid values
		return 0
	}
	return d
}

// NormalizeID returns a session ID from a request in the spelling that is stored. Services call it before they log a command:
// Apply compares IDs exactly, as it does in older releases.
func NormalizeID(id string) string { return strings.ToLower(id) }

// Find returns the session with this ID, or nil.
func Find(tx *state.Tx, id string) *Session {
	if id == "" {
		return nil
	}
	return Sessions.Get(tx, id)
}

// Remove invalidates a session, if it exists. It unlocks or deletes the session's keys and emits Invalidated.
func Remove(tx *state.Tx, id string) { remove(tx, id, "") }

func remove(tx *state.Tx, id, reason string) {
	s := Find(tx, id)
	if s == nil {
		return
	}
	keys := kv.HeldBy(tx, s.ID)
	for _, key := range keys {
		if s.Behavior == KeysDelete {
			kv.Remove(tx, key)
		} else {
			kv.Unlock(tx, key)
		}
	}
	Sessions.Delete(tx, s)
	failChecks(tx, s)
	tx.Emit(s.invalidated(keys, reason))
}

func (s *Session) invalidated(keys []string, reason string) Invalidated {
	return Invalidated{ID: s.ID, Node: s.Node, Behavior: s.Behavior, Keys: keys, LockDelay: s.LockDelay, Reason: reason}
}

// Invalidated is the event for a removed session. Keys lists the keys that it had locked.
type Invalidated struct {
	ID, Node, Behavior string
	Keys               []string
	LockDelay          time.Duration
	Reason             string // for the log; "" if the command named the session
}

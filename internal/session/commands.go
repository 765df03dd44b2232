package session

import (
	"lictor/catalog"
	"lictor/internal/state"
	"lictor/kv"
)

//go:generate go tool msgp -o commands_gen.go -tests=false -io=false

// Create is the command that stores a session. The leader assigns its ID and defaults beforehand.
type Create struct {
	Session Session
	// ClusterChecks lets the session name the checks of cluster registrations. It is part of the RPC only, and is never logged.
	ClusterChecks bool `msg:"ClusterChecks,omitempty"`
}

// Apply returns no result. It fails without changes if the session's node or one of its checks does not exist, or a check is
// critical. A check that follows this session may be critical, and becomes passing.
func (c *Create) Apply(tx *state.Tx) (any, error) {
	s := c.Session
	if !catalog.HasNode(tx, s.Node) {
		return nil, errMissingNode(s.Node)
	}
	for id := range s.allChecks() {
		switch check := catalog.FindCheck(tx, s.Node, id); {
		case check == nil:
			return nil, commandErrorf("Missing check '%s' registration on node %q", id, s.Node)
		case check.Status == catalog.Critical && !check.FollowsSession(s.Name):
			return nil, commandErrorf("Check '%s' is in %s state", id, check.Status)
		}
	}
	s.CreateIndex, s.ModifyIndex = tx.Index(), tx.Index()
	Sessions.Insert(tx, &s)
	passChecks(tx, &s)
	return nil, nil
}

// Destroy is the command that invalidates sessions. It ignores unknown IDs.
type Destroy struct {
	IDs []string `msg:"IDs,allownil"`
}

// Apply returns no result.
func (d *Destroy) Apply(tx *state.Tx) (any, error) {
	for _, id := range d.IDs {
		Remove(tx, id)
	}
	return nil, nil
}

// Lock is the command that acquires or, with Release, releases the lock on a key. On success it also writes the key.
type Lock struct {
	Key     string
	Flags   uint64
	Value   []byte `msg:"Value,allownil"`
	Session string
	Release bool
	TTL     string `msg:"TTL,omitempty"` // TTL of the key; "" means none
	Seen    uint64 // index at which the leader checked the lock delay; see Acquire
}

// Apply returns an Outcome. It fails without changes if Session is empty, if a quota refuses the write or, when acquiring, if
// the session does not exist.
func (l *Lock) Apply(tx *state.Tx) (any, error) {
	e := &kv.Entry{Key: l.Key, Flags: l.Flags, Value: l.Value, Session: l.Session, TTL: l.TTL}
	if !l.Release {
		return acquire(tx, e, l.Seen, kv.Admit)
	}
	if l.Session == "" {
		return Refused, ErrMissing
	}
	if Holder(tx, l.Key) != l.Session {
		return Refused, nil
	}
	if err := kv.Admit(tx, e); err != nil { // a release also writes the value
		return Refused, err
	}
	kv.Release(tx, e)
	return Done, nil
}

// An Outcome is the result of acquiring or releasing a lock.
type Outcome uint8

// The values of Outcome.
const (
	Refused Outcome = iota // another session holds the lock or, for a release, this one does not
	Done
	Retry // the key changed after the lock delay was checked: check it again
)

// Acquire locks e.Key for e.Session and writes e. It fails if the session does not exist.
//
// Lock delays depend on the clock, so the leader checks them before it logs the command, and passes the DelayIndex of that check as
// seen. If the key is unlocked but has changed since then, a lock delay may have started, and Acquire returns Retry without
// writing.
func Acquire(tx *state.Tx, e *kv.Entry, seen uint64) (Outcome, error) {
	return acquire(tx, e, seen, nil)
}

// acquire is Acquire with a last check, which may be nil, before a write that would succeed.
func acquire(tx *state.Tx, e *kv.Entry, seen uint64, admit func(*state.Tx, *kv.Entry) error) (Outcome, error) {
	if e.Session == "" {
		return Refused, ErrMissing
	}
	if Find(tx, e.Session) == nil {
		return Refused, commandErrorf("invalid session %q", e.Session)
	}
	if at := kv.ChangedAt(tx, e.Key); at > seen && at < tx.Index() && Holder(tx, e.Key) == "" {
		return Retry, nil
	}
	if holder := Holder(tx, e.Key); admit != nil && (holder == "" || holder == e.Session) {
		if err := admit(tx, e); err != nil {
			return Refused, err
		}
	}
	if kv.Acquire(tx, e) {
		return Done, nil
	}
	return Refused, nil
}

// Holder returns the ID of the session that holds the lock on a key, or "".
func Holder(tx *state.Tx, key string) string {
	if e := kv.Entries.Get(tx, key); e != nil {
		return e.Session
	}
	return ""
}

package kv

import "lictor/internal/state"

// Acquire locks e.Key for e.Session, writes e and updates it to the stored entry. It returns false and changes nothing if another
// session holds the lock. LockIndex is incremented unless the session already held the lock.
func Acquire(tx *state.Tx, e *Entry) bool {
	old := Entries.Get(tx, e.Key)
	switch {
	case old == nil:
		e.LockIndex = 1
	case old.Session == "":
		e.LockIndex = old.LockIndex + 1
	case old.Session == e.Session:
		e.LockIndex = old.LockIndex
	default:
		return false
	}
	*e = *store(tx, old, e)
	return true
}

// Release unlocks e.Key, writes e and updates it to the stored entry. It returns false and changes nothing unless e.Session holds
// the lock.
func Release(tx *state.Tx, e *Entry) bool {
	old := Entries.Get(tx, e.Key)
	if old == nil || old.Session == "" || old.Session != e.Session {
		return false
	}
	e.Session, e.LockIndex = "", old.LockIndex
	*e = *store(tx, old, e)
	return true
}

// HeldBy returns the keys that a session has locked, sorted.
func HeldBy(tx *state.Tx, session string) []string {
	var keys []string
	for e := range Entries.Each(tx, "session", state.Key(session)) {
		keys = append(keys, e.Key)
	}
	return keys
}

// Unlock releases the lock on a key, whichever session holds it, and leaves the value unchanged.
func Unlock(tx *state.Tx, key string) {
	if old := Entries.Get(tx, key); old != nil && old.Session != "" {
		unlocked := *old
		unlocked.Session = ""
		store(tx, old, &unlocked)
	}
}

// ChangedAt returns the Raft index at which a key was last written, locked, unlocked or deleted, or 0 if it has neither an entry
// nor a tombstone.
func ChangedAt(tx *state.Tx, key string) uint64 {
	if e := Entries.Get(tx, key); e != nil {
		return e.ModifyIndex
	}
	if t := Tombstones.Get(tx, key); t != nil {
		return t.Index
	}
	return 0
}

package history

import (
	"lictor/internal/rpc"
	"lictor/internal/state"
	"lictor/kv"
	"lictor/kv/revision"
)

//go:generate go tool msgp -o commands_gen.go -tests=false -io=false

// Enable creates or replaces the setting of a prefix.
type Enable struct {
	Setting revision.Setting
	Time    int64 // Unix nanoseconds
}

// Apply returns the number of removed revisions.
func (c *Enable) Apply(tx *state.Tx) (any, error) {
	return c.Setting.Enable(tx, c.Time), nil
}

// StartUndo makes all settings follow the retention rules of UndoFeature.
type StartUndo struct {
	Time int64 // Unix nanoseconds
}

// Apply returns true.
func (c *StartUndo) Apply(tx *state.Tx) (any, error) {
	revision.StartUndo(tx, c.Time)
	return true, nil
}

// StartBounds makes KV commands record TTLs and locks in revisions, hold overwrites, and bound held revisions,
// rollbacks and tombstones.
type StartBounds struct{}

// Apply returns true.
func (*StartBounds) Apply(tx *state.Tx) (any, error) {
	kv.StartBounds(tx)
	return true, nil
}

// Disable removes the setting of a prefix and its revisions.
type Disable struct{ Prefix string }

// Apply returns true.
func (c *Disable) Apply(tx *state.Tx) (any, error) {
	if s := revision.SettingAt(tx, c.Prefix); s != nil {
		s.Disable(tx)
	}
	return true, nil
}

// Purge removes the revisions of a key, or with Recurse of all keys that begin with Key.
type Purge struct {
	Key     string
	Recurse bool
}

// Apply returns true.
func (c *Purge) Apply(tx *state.Tx) (any, error) {
	revision.Purge(tx, c.Key, c.Recurse)
	return true, nil
}

// Rollback writes the value, flags and TTL of a revision if the key's ModifyIndex is CAS. A deleted key has index 0.
type Rollback struct {
	Key      string
	Revision uint64
	CAS      uint64
	KeepLock bool `msg:"KeepLock,omitempty"` // leave LockIndex alone; only entries in old logs lack it
	NoQuota  bool `msg:"NoQuota,omitempty"`  // see Restore
}

// Apply returns whether the check-and-set succeeded.
func (c *Rollback) Apply(tx *state.Tx) (any, error) {
	r := read(tx, c.Key).Find(c.Revision)
	if r == nil {
		return false, ErrNoRevision(c.Key, c.Revision)
	}
	if r.Deleted() {
		return false, rpc.Errorf(rpc.Invalid, "revision %d of key %q is a deletion: choose a revision that has a value", c.Revision, c.Key)
	}
	if c.KeepLock {
		change := Change{Key: c.Key, Action: ActionRevert, Revision: c.Revision, ModifyIndex: c.CAS}
		return change.apply(tx, c.NoQuota)
	}
	done := kv.CASMatches(kv.Entries.Get(tx, c.Key), c.CAS)
	if done { // unlike kv.Put, no quota refuses this
		kv.Set(tx, &kv.Entry{Key: c.Key, Flags: r.Flags, Value: r.Value})
	}
	revision.SetOp(tx, c.Key, revision.OpRollback)
	return done, nil
}

// Prune removes up to Limit revisions that have exceeded their maximum age, or releases them at the end of their hold.
type Prune struct {
	Time  int64 // Unix nanoseconds
	Limit int
}

// Apply returns true.
func (c *Prune) Apply(tx *state.Tx) (any, error) {
	left := c.Limit
	for _, s := range revision.Settings(tx) {
		for ; left > 0 && s.HasExpired(tx, c.Time); left-- {
			s.EvictOldest(tx)
		}
		for ; left > 0 && s.HasEndedHold(tx, c.Time); left-- {
			s.ReleaseOldest(tx)
		}
	}
	return true, nil
}

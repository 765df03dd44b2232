package history

import (
	"bytes"
	"context"

	"lictor/internal/acl"
	"lictor/internal/rpc"
	"lictor/internal/state"
	"lictor/kv"
	"lictor/kv/revision"
)

//go:generate go tool msgp -o restore_gen.go -tests=false -io=false

// RestoreMethod applies a part of a rollback plan.
var RestoreMethod = rpc.Method[Restore, Restored]{Name: "KVHistory.Restore", Class: rpc.ClassOperator, Feature: "KV history"}

// MaxChanges limits the changes of one Restore and of one page of a plan.
const MaxChanges = 1000

// The values of Change.Action.
const (
	ActionRestore = "restore" // bring a deleted key back with a revision
	ActionRevert  = "revert"  // return an existing key to a revision
	ActionDelete  = "delete"
	ActionSet     = "set" // write Value, Flags and TTL, which come from a snapshot
)

// A Change rolls back one key, if its ModifyIndex is still the same. A missing key has the index 0.
type Change struct {
	Key         string
	Action      string
	Revision    uint64
	ModifyIndex uint64
	Locked      bool   `json:",omitempty"`                      // a session holds the key's lock; only for information
	Live        string `json:",omitempty" msg:"Live,omitempty"` // the reason why LiveSkip would skip the key; only for information

	Value []byte `json:",omitempty" msg:"Value,allownil"`
	Flags uint64 `json:",omitempty"`
	TTL   string `json:",omitempty"`
}

// Restore is the command that applies changes. A conflict skips one change, and a quota refuses all of them.
type Restore struct {
	Changes []Change `msg:"Changes,allownil"`
	NoQuota bool     `json:"-" msg:"NoQuota,omitempty"` // the leader sets it for an operator
}

// Isolated marks the command as one whose writes are rolled back if it fails.
func (*Restore) Isolated() {}

// Restored is the result of Restore.
type Restored struct {
	Applied   int
	Conflicts []string `msg:"Conflicts,allownil"` // keys that changed since the plan, or whose revision is gone
}

// Apply returns a Restored.
func (r *Restore) Apply(tx *state.Tx) (any, error) {
	result := Restored{Conflicts: []string{}}
	for _, c := range r.Changes {
		applied, err := c.apply(tx, r.NoQuota)
		if err != nil {
			return nil, err
		}
		if applied {
			result.Applied++
		} else {
			result.Conflicts = append(result.Conflicts, c.Key)
		}
	}
	return result, nil
}

// apply reports whether the key now has the requested state. It pins the state that it replaces. The rollback can thus be
// undone, and does not evict the revisions that its later changes need.
// It fails without changes if a quota refuses the write.
func (c *Change) apply(tx *state.Tx, noQuota bool) (bool, error) {
	history, old := read(tx, c.Key), kv.Entries.Get(tx, c.Key)
	if history.ModifyIndex != c.ModifyIndex {
		return false, nil
	}
	if c.Action == ActionDelete {
		if old != nil {
			revision.Pin(tx, c.Key, old.InitialRevision())
			kv.Remove(tx, c.Key)
		}
		return true, nil
	}
	bounded := revision.Bounded(tx)
	e := &kv.Entry{Key: c.Key, Value: c.Value, Flags: c.Flags, TTL: c.TTL}
	if c.Action != ActionSet {
		r := history.Find(c.Revision)
		if r == nil || r.Deleted() {
			return false, nil
		}
		e = &kv.Entry{Key: c.Key, Value: r.Value, Flags: r.Flags}
		if bounded {
			e.TTL = r.TTLOr(ttlOf(old))
		}
	}
	if bounded && !noQuota {
		if err := kv.AdmitRollback(tx, e); err != nil {
			return false, err
		}
	}
	changesValue := old == nil || old.Flags != e.Flags || !bytes.Equal(old.Value, e.Value)
	if changesValue || (bounded && old.TTL != e.TTL) {
		revision.Pin(tx, c.Key, old.InitialRevision())
	}
	kv.Overwrite(tx, e)
	revision.SetOp(tx, c.Key, revision.OpRollback)
	return true, nil
}

// Restore serves RestoreMethod. It requires key:write on every key. A rollback may exceed a size quota, so ActionSet, which can
// write anything, also requires operator:write.
func (s *Service) Restore(ctx context.Context, az acl.Authorizer, r *Restore) (Restored, error) {
	if len(r.Changes) == 0 || len(r.Changes) > MaxChanges {
		return Restored{}, rpc.Errorf(rpc.Invalid, "a request needs 1 to %d changes, got %d", MaxChanges, len(r.Changes))
	}
	for i, c := range r.Changes {
		if err := c.authorizeAndValidate(az); err != nil {
			return Restored{}, err
		}
		r.Changes[i].Live = ""
	}
	if err := s.RequireFeature(ctx, UndoFeature); err != nil {
		return Restored{}, err
	}
	if err := s.startFeatures(ctx); err != nil {
		return Restored{}, err
	}
	r.NoQuota = s.exemptsFromQuota(az)
	result, err := s.Log.Apply(ctx, r)
	if err != nil {
		return Restored{}, err
	}
	return result.(Restored), nil
}

func (c *Change) authorizeAndValidate(az acl.Authorizer) error {
	if err := acl.Require(az, acl.Key, c.Key, acl.Write); err != nil {
		return err
	}
	switch {
	case c.Key == "":
		return kv.ErrMissingKey
	case c.Action == ActionSet:
		if err := acl.Require(az, acl.Operator, "", acl.Write); err != nil {
			return err
		}
		return kv.CheckTTL(c.TTL)
	case c.Action != ActionRestore && c.Action != ActionRevert && c.Action != ActionDelete:
		return rpc.Errorf(rpc.Invalid, "key %q has the unknown action %q", c.Key, c.Action)
	case c.Value != nil || c.Flags != 0 || c.TTL != "":
		return rpc.Errorf(rpc.Invalid, "key %q: only the action set takes Value, Flags and TTL", c.Key)
	}
	return nil
}

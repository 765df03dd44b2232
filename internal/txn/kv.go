package txn

import (
	"fmt"

	"lictor/internal/session"
	"lictor/kv"
)

// applyKV applies a validated KV operation.
func (r *runner) applyKV(op *KVOp) error {
	if op.Verb == Set || op.Verb == CAS || op.Verb == Lock { // a key leaves a tombstone even if the same transaction deletes it
		if err := kv.AdmitName(r.tx, op.Key); err != nil {
			r.refusal = err
			return err
		}
	}
	switch op.Verb {
	case Set:
		return r.addMetadata(kv.Set(r.tx, op.entry()))
	case CAS:
		return r.checkAndSet(op)
	case Lock:
		return r.lock(op)
	case Unlock:
		return r.unlock(op)
	case Delete:
		kv.Remove(r.tx, op.Key)
	case DeleteTree:
		r.removals = append(r.removals, kv.RemoveTree(r.tx, op.Key))
	case DeleteCAS:
		if old := kv.Entries.Get(r.tx, op.Key); old != nil && (op.Index == 0 || old.ModifyIndex != op.Index) {
			return fmt.Errorf("failed to delete key %q, index is stale", op.Key)
		}
		kv.Remove(r.tx, op.Key)
	case GetTree:
		r.addTree(kv.Entries.Prefix(r.tx, "id", op.Key))
	default:
		return r.readKey(op, kv.Entries.Get(r.tx, op.Key))
	}
	return nil
}

func (op *KVOp) entry() *kv.Entry {
	return &kv.Entry{Key: op.Key, Flags: op.Flags, Value: op.Value, TTL: op.TTL}
}

// addMetadata appends an entry to the results without its value.
func (r *runner) addMetadata(e *kv.Entry) error {
	copied := *e
	copied.Value = nil
	return r.addEntry(&copied)
}

func (r *runner) addEntry(e *kv.Entry) error {
	r.results = append(r.results, Result{KV: e})
	return nil
}

func (r *runner) checkAndSet(op *KVOp) error {
	var current uint64
	if old := kv.Entries.Get(r.tx, op.Key); old != nil {
		current = old.ModifyIndex
	}
	if current != op.Index {
		return fmt.Errorf("failed to set key %q, index is stale", op.Key)
	}
	return r.addMetadata(kv.Set(r.tx, op.entry()))
}

func (r *runner) lock(op *KVOp) error {
	if r.delayedKeys[op.Key] {
		return errDelayed(op.Key)
	}
	e := op.entry()
	e.Session = op.Session
	outcome, err := session.Acquire(r.tx, e, r.seen)
	switch {
	case err != nil:
		return err
	case outcome == session.Retry:
		r.retry = true
		return nil
	case outcome == session.Refused:
		return fmt.Errorf("failed to lock key %q, lock is already held", op.Key)
	}
	return r.addMetadata(e)
}

func errDelayed(key string) error {
	return fmt.Errorf("failed to lock key %q, its lock-delay has not expired", key)
}

func (r *runner) unlock(op *KVOp) error {
	if op.Session == "" {
		return session.ErrMissing
	}
	e := op.entry()
	e.Session = op.Session
	if !kv.Release(r.tx, e) {
		return fmt.Errorf("failed to unlock key %q, lock isn't held, or is held by another session", op.Key)
	}
	return r.addMetadata(e)
}

// readKey applies a read-only operation on one key. e is nil if the key does not exist.
func (r *runner) readKey(op *KVOp, e *kv.Entry) error {
	switch op.Verb {
	case GetOrEmpty:
		if e == nil {
			e = &kv.Entry{Key: op.Key}
		}
		return r.addEntry(e)
	case CheckNotExists:
		if e != nil {
			return fmt.Errorf("key %q exists", op.Key)
		}
		return nil
	case Get:
		if e == nil {
			return fmt.Errorf("key %q doesn't exist", op.Key)
		}
		return r.addEntry(e)
	case CheckIndex:
		if e == nil {
			return fmt.Errorf("failed to check index, key %q doesn't exist", op.Key)
		}
		if e.ModifyIndex != op.Index {
			return fmt.Errorf("failed index check for key %q, current modify index %d != %d", op.Key, e.ModifyIndex, op.Index)
		}
	case CheckSession:
		if e == nil {
			return fmt.Errorf("failed to check session, key %q doesn't exist", op.Key)
		}
		if e.Session != op.Session {
			return fmt.Errorf("failed session check for key %q, current session %q != %q", op.Key, e.Session, op.Session)
		}
	}
	return r.addMetadata(e)
}

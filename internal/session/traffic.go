package session

import (
	"bytes"

	"lictor/internal/rpc"
	"lictor/internal/state"
	"lictor/kv"
)

// Subject returns the key; see rpc.Subject.
func (l *Lock) Subject() rpc.Subject { return rpc.KeySubject(l.Key) }

// Classify implements quota.Classifier. A holder may release its lock, or acquire it again with the same value.
func (l *Lock) Classify(tx *state.Tx) (rpc.Class, string) {
	e := kv.Entries.Get(tx, l.Key)
	switch {
	case e == nil || e.Session == "" || e.Session != NormalizeID(l.Session):
		return rpc.ClassTenant, ""
	case l.Release:
		return rpc.ClassWithdrawal, l.Key
	case l.Flags == e.Flags && bytes.Equal(l.Value, e.Value):
		return rpc.ClassHeartbeat, l.Key
	}
	return rpc.ClassTenant, ""
}

// Classify implements quota.Classifier.
func (r *Renew) Classify(tx *state.Tx) (rpc.Class, string) {
	if s := Find(tx, NormalizeID(r.ID)); s != nil {
		return rpc.ClassHeartbeat, s.ID
	}
	return rpc.ClassLockWatch, "" // a holder must learn that its session has ended
}

// Classify implements quota.Classifier.
func (d *Destroy) Classify(tx *state.Tx) (rpc.Class, string) {
	for _, id := range d.IDs {
		if s := Find(tx, NormalizeID(id)); s != nil {
			return rpc.ClassWithdrawal, s.ID
		}
	}
	return rpc.ClassTenant, ""
}

// Classify implements quota.Classifier.
func (q Info) Classify(tx *state.Tx) (rpc.Class, string) {
	if Find(tx, NormalizeID(q.ID)) != nil {
		return rpc.ClassLockWatch, ""
	}
	return rpc.ClassTenant, ""
}

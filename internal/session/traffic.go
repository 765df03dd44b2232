package session

import (
	"bytes"
	"time"

	"lictor/internal/quota"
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
		return rpc.ClassWithdrawal, quota.Versioned(l.Key, e.CreateIndex+e.LockIndex)
	case !l.repeats(e):
		return rpc.ClassTenant, ""
	case l.TTL != "": // a Raft write, which the allowance of heartbeats is too large for
		return rpc.ClassWithdrawal, "renew " + l.Key
	}
	return rpc.ClassHeartbeat, l.Key
}

// RenewalInterval returns how often a quota lets the holder restart the key's TTL, or 0 if l does not do that.
func (l *Lock) RenewalInterval() time.Duration {
	ttl, err := time.ParseDuration(l.TTL)
	if err != nil || l.Release {
		return 0
	}
	return ttl / 3
}

// repeats reports whether the holder of e, which may be nil, acquires it again unchanged.
func (l *Lock) repeats(e *kv.Entry) bool {
	held := e != nil && e.Session != "" && e.Session == NormalizeID(l.Session)
	return held && !l.Release && l.Flags == e.Flags && l.TTL == e.TTL && bytes.Equal(l.Value, e.Value)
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

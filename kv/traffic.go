package kv

import (
	"strings"

	"lictor/internal/quota"
	"lictor/internal/rpc"
	"lictor/internal/state"
)

// Subject returns the key; see rpc.Subject.
func (q Get) Subject() rpc.Subject { return rpc.KeySubject(q.Key) }

// Subject returns the prefix; see rpc.Subject.
func (q List) Subject() rpc.Subject { return rpc.KeySubject(q.Prefix) }

// Subject returns the prefix; see rpc.Subject.
func (q Keys) Subject() rpc.Subject { return rpc.KeySubject(q.Prefix) }

// Subject returns the prefix; see rpc.Subject.
func (s *Search) Subject() rpc.Subject { return rpc.KeySubject(s.Prefix) }

// Subject returns the key; see rpc.Subject.
func (p *Put) Subject() rpc.Subject { return rpc.KeySubject(p.Key) }

// Subject returns the key or prefix; see rpc.Subject.
func (d *Delete) Subject() rpc.Subject { return rpc.KeySubject(d.Key) }

// semaphoreKey is the key, in a semaphore's folder, that lists the holders. Each contender holds another key of the folder.
const semaphoreKey = ".lock"

// Limits on what counts as a lock rather than as a tenant's data.
const (
	maxLockFolderKeys  = 1024
	maxLockFolderBytes = 1 << 20
	maxSemaphoreBytes  = 16 << 10
)

// Holder returns the ID of the session that holds a key, or "".
func Holder(tx *state.Tx, key string) string {
	if e := Entries.Get(tx, key); e != nil {
		return e.Session
	}
	return ""
}

// isLockFolder reports whether prefix names a small folder in which a session holds a key.
func isLockFolder(tx *state.Tx, prefix string) (held bool) {
	keys, size := 0, 0
	for e := range Entries.Prefix(tx, "id", prefix) {
		keys, size = keys+1, size+len(e.Key)+len(e.Value)
		if keys > maxLockFolderKeys || size > maxLockFolderBytes {
			return false
		}
		if e.Session != "" && !strings.Contains(strings.TrimPrefix(e.Key[len(prefix):], "/"), "/") {
			held = true
		}
	}
	return held
}

// isSemaphore reports whether key lists the holders of a semaphore that is in use.
func isSemaphore(tx *state.Tx, key string) bool {
	folder, ok := strings.CutSuffix(key, semaphoreKey)
	return ok && isLockFolder(tx, folder)
}

// Classify implements quota.Classifier.
func (q Get) Classify(tx *state.Tx) (rpc.Class, string) {
	if Holder(tx, q.Key) != "" || isSemaphore(tx, q.Key) {
		return rpc.ClassLockWatch, ""
	}
	return rpc.ClassTenant, ""
}

// Classify implements quota.Classifier. The holders of a semaphore watch its folder.
func (q List) Classify(tx *state.Tx) (rpc.Class, string) {
	if isLockFolder(tx, q.Prefix) {
		return rpc.ClassLockWatch, ""
	}
	return rpc.ClassTenant, ""
}

// Classify implements quota.Classifier. A holder releases a semaphore by removing itself from the list of holders.
func (p *Put) Classify(tx *state.Tx) (rpc.Class, string) {
	if !p.CAS {
		return rpc.ClassTenant, ""
	}
	old := Entries.Get(tx, p.Key)
	shrinks := old != nil && len(p.Value) < len(old.Value) && len(old.Value) <= maxSemaphoreBytes
	if shrinks && isSemaphore(tx, p.Key) {
		return rpc.ClassWithdrawal, p.Key
	}
	return rpc.ClassTenant, ""
}

// Classify implements quota.Classifier. Deleting a held key releases it, and deleting a prefix is how an operator removes a
// tenant's data.
func (d *Delete) Classify(tx *state.Tx) (rpc.Class, string) {
	switch {
	case d.Recurse:
		return rpc.ClassOperator, ""
	case Holder(tx, d.Key) != "":
		return rpc.ClassWithdrawal, quota.Versioned(d.Key, Entries.Get(tx, d.Key).CreateIndex)
	}
	return rpc.ClassTenant, ""
}

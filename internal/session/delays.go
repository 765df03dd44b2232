package session

import (
	"sync"
	"time"

	"lictor/internal/state"
	"lictor/kv"
)

// Delays tracks lock delays: the time for which a key cannot be locked after its holder's session was invalidated. Every server
// records them in memory as it applies the log. Only the leader enforces them, before it logs a command, so replicated state never
// depends on a clock. The zero value is ready for use, and a nil *Delays records nothing.
type Delays struct {
	mu      sync.Mutex // guards until and sweepAt
	until   map[string]time.Time
	sweepAt int // size of until above which expired entries are removed
}

// MaxLockDelay caps the LockDelay of every session.
const MaxLockDelay = time.Minute

// Record starts the lock delays of the keys that the current command released. It is no cascade, because a rollback could not undo it.
// Call it before tx commits, so that any reader that sees a key unlocked also finds its delay.
func (d *Delays) Record(tx *state.Tx) {
	for _, event := range tx.Events() {
		if e, ok := event.(Invalidated); ok && d != nil && e.LockDelay > 0 && len(e.Keys) > 0 {
			d.start(e)
		}
	}
}

func (d *Delays) start(e Invalidated) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.until == nil {
		d.until = map[string]time.Time{}
	}
	now := time.Now()
	for _, k := range e.Keys {
		if end := now.Add(min(e.LockDelay, MaxLockDelay)); end.After(d.until[k]) {
			d.until[k] = end
		}
	}
	if len(d.until) > d.sweepAt {
		for k, end := range d.until {
			if !end.After(now) {
				delete(d.until, k)
			}
		}
		d.sweepAt = max(1024, 2*len(d.until))
	}
}

// Active reports whether a key is in its lock delay.
func (d *Delays) Active(key string) bool {
	if d == nil {
		return false
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.until[key].After(time.Now())
}

// DelayIndex returns a Raft index up to which all lock delays have been recorded. Call it before Delays.Active; see Acquire.
func DelayIndex(db *state.DB) uint64 {
	return db.ReadUnwatched().Changed(kv.Entries.Name(), kv.Tombstones.Name())
}

package state

import "time"

// passiveSetSize is the memory of an empty passiveSet, in bytes.
const passiveSetSize = 80

// A passiveSet holds the inputs that outdate a result but wake nobody, so that only the next request pays for their change.
type passiveSet struct {
	watches WatchSet
	until   time.Time // zero: no limit
}

func (w *WatchSet) passiveSet() *passiveSet {
	if w.passive == nil {
		w.passive = new(passiveSet)
	}
	return w.passive
}

// Passive returns a Tx on the same state. A change to what it reads makes the WatchSet of tx lapse.
func (tx *Tx) Passive() *Tx {
	passive := tx.Unwatched()
	if tx.watch != nil {
		passive.watch = &tx.watch.passiveSet().watches
	}
	return passive
}

// ValidUntil makes the WatchSet of tx lapse at t, unless t is zero. Call it if the result depends on the clock.
func (tx *Tx) ValidUntil(t time.Time) {
	if tx.watch == nil || t.IsZero() {
		return
	}
	if p := tx.watch.passiveSet(); p.until.IsZero() || t.Before(p.until) {
		p.until = t
	}
}

// Lapsed reports whether data that was read through Tx.Passive has changed, or the time of Tx.ValidUntil has come. The set has then
// fired, but Wait does not return.
func (w *WatchSet) Lapsed() bool {
	p := w.passive
	return p != nil && (p.watches.Fired() || (!p.until.IsZero() && !time.Now().Before(p.until)))
}

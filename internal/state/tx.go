package state

import "lictor/internal/foundation/fairqueue"

// A Tx is a read or write transaction. A read transaction records everything it reads in a WatchSet. A Tx is not safe for
// concurrent use.
type Tx struct {
	db      *DB
	index   uint64
	roots   []*node     // read transactions only
	version Version     // read transactions only
	applied uint64      // read transactions only
	watch   *WatchSet   // read transactions only
	edit    *edit       // write transactions only; nil once finished
	live    *generation // write transactions only

	work *fairqueue.Work // counts the rows that are read; nil unless the Tx is from ReadFor
}

// Work returns the work to which the transaction's reads count, or nil.
func (tx *Tx) Work() *fairqueue.Work { return tx.work }

// Index returns the log index of the current command in a write transaction.
func (tx *Tx) Index() uint64 { return tx.index }

// Applied is DB.Applied for the state that a reading Tx sees.
func (tx *Tx) Applied() uint64 { return tx.applied }

// Advance moves a write transaction to the next command of a batch.
func (tx *Tx) Advance(index uint64) {
	tx.index = index
	e := tx.writing()
	e.conserver.replaced, e.conserver.growing = 0, false
	e.queue = eventQueue{}
}

// Commit makes the writes visible and fires the affected watches.
func (tx *Tx) Commit() {
	e := tx.writing()
	tx.flush()
	roots := e.roots()
	tx.db.publishMu.Lock()
	old := tx.live.roots.Swap(&roots)
	tx.db.applied = tx.index
	tx.db.publish(e.pending)
	e.notify(*old)
	tx.db.notifyKeys(e, *old)
	tx.db.publishMu.Unlock()
	tx.finish()
}

// Abort discards the writes. It does nothing after Commit or on a read transaction.
func (tx *Tx) Abort() {
	if tx.edit != nil {
		tx.finish()
	}
}

// finish resets the shared edit and releases the write lock.
func (tx *Tx) finish() {
	tx.edit.reset()
	tx.edit.conserver.finish()
	tx.edit.origin = Origin{}
	tx.edit = nil
	tx.db.writeMu.Unlock()
}

// Watch returns the watches on everything read so far. It is nil for a write transaction.
func (tx *Tx) Watch() *WatchSet { return tx.watch }

// Unwatched returns a Tx on the same state that adds no watches. Use it when one watched index covers all further reads.
func (tx *Tx) Unwatched() *Tx {
	if tx.watch == nil {
		return tx
	}
	return &Tx{db: tx.db, roots: tx.roots, version: tx.version, applied: tx.applied, index: tx.index, work: tx.work}
}

// writing returns the transaction's edit. It panics unless tx is an open write transaction.
func (tx *Tx) writing() *edit {
	if tx.edit == nil {
		panic("state: write in a read-only or finished transaction")
	}
	return tx.edit
}

// root returns the root of a tree. The result is valid only until the next write.
func (tx *Tx) root(slot int) *node {
	if tx.edit != nil {
		return tx.edit.trees[slot].root
	}
	tx.work.Count(fairqueue.LookupCost)
	return tx.roots[slot]
}

// frozenRoot returns the root of a tree that later writes do not affect.
func (tx *Tx) frozenRoot(slot int) *node {
	if tx.edit != nil {
		return tx.edit.freeze(slot)
	}
	tx.work.Count(fairqueue.LookupCost)
	return tx.roots[slot]
}

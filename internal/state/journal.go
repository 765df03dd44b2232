package state

import (
	"iter"
	"slices"
	"sort"
)

const (
	// journalKeys limits the journal of a tracked index.
	journalKeys = 8192
	// journalKeyBytes is the average key length up to which a journal can reach its limit of keys.
	journalKeyBytes = 128
)

// A Version identifies the state after one commit or restore. It is local to a DB and never zero.
type Version uint64

// Version returns the version that a reading Tx sees.
func (tx *Tx) Version() Version { return tx.version }

type change struct {
	version Version
	key     string
}

// A journal lists the recently changed keys of one index. It holds no rows, so it keeps no deleted data alive.
type journal struct {
	changes []change
	shared  bool // readers use a copy of the slice without a lock, so its elements must not change
	bytes   int
	floor   Version // all changes after this version are listed
}

// add appends a change. The journal drops its older half when it exceeds maxKeys or the corresponding size.
func (j *journal) add(c change, maxKeys int) {
	maxBytes := maxKeys * journalKeyBytes
	j.changes = append(j.changes, c)
	j.bytes += len(c.key)
	if len(j.changes) <= maxKeys && j.bytes <= maxBytes {
		return
	}
	dropped := 0
	for ; len(j.changes)-dropped > maxKeys/2 || j.bytes > maxBytes/2; dropped++ {
		j.floor = j.changes[dropped].version
		j.bytes -= len(j.changes[dropped].key)
	}
	if j.shared {
		j.changes = append(make([]change, 0, len(j.changes)), j.changes[dropped:]...)
	} else {
		j.changes = slices.Delete(j.changes, 0, dropped)
	}
}

// after returns the listed changes that are newer than a version.
func (j *journal) after(since Version) []change {
	return j.changes[sort.Search(len(j.changes), func(i int) bool { return j.changes[i].version > since }):]
}

// A pendingKey is a key that an open transaction has changed.
type pendingKey struct {
	slot int
	key  string
}

// Track makes commits record the changed keys of the named indexes, for Changes. Call it in the table's declaration.
func (t *Table[T]) Track(indexes ...string) *Table[T] {
	for _, name := range indexes {
		t.tracked |= 1 << slices.Index(t.indexNames(), name)
	}
	return t
}

// record notes a changed key of the table's nth index, where 0 is the primary index.
func (t *Table[T]) record(tx *Tx, nth int, key string) {
	if e := tx.edit; t.tracked&(1<<nth) != 0 && len(e.pending) < journalKeys {
		e.pending = append(e.pending, pendingKey{t.slot(tx) + nth, key})
	}
}

// publish starts the next version. The caller holds db.publishMu.
func (db *DB) publish(changed []pendingKey) {
	if len(changed) == journalKeys { // record has dropped keys
		db.resetJournals()
		return
	}
	db.version++
	for _, c := range changed {
		db.journals[c.slot].add(change{db.version, c.key}, journalKeys)
	}
}

// resetJournals starts a version in which anything may have changed. The caller holds db.publishMu.
func (db *DB) resetJournals() {
	db.version++
	for i := range db.journals {
		db.journals[i] = journal{floor: db.version, shared: true}
	}
}

// Changes returns the keys of a tracked index whose rows were inserted, replaced or deleted after since, up to the version
// of the reading tx. Keys may repeat, and those of a non-unique index end with the primary key. If complete is false, the
// journal does not reach back that far and the caller must scan the table.
func (t *Table[T]) Changes(tx *Tx, index string, since Version) (keys iter.Seq[string], complete bool) {
	slot, _ := t.indexSlot(tx, index)
	tx.db.publishMu.RLock()
	j := tx.db.journals[slot]
	tx.db.publishMu.RUnlock()
	return func(yield func(string) bool) {
		for _, c := range j.after(since) {
			if c.version > tx.version || !yield(c.key) {
				return
			}
		}
	}, since >= j.floor && t.tracked&(1<<(slot-t.slot(tx))) != 0
}

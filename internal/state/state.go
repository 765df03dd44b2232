// Package state is a transactional in-memory store of typed tables, with watches and snapshots. It defines the Command and Log
// interfaces, but does not depend on Raft, specific tables or ACLs.
package state

import (
	"fmt"
	"slices"
	"sync"
	"sync/atomic"

	"lictor/internal/foundation/fairqueue"
)

// A DB is a set of tables with snapshot isolation: each reader sees the state as of the start of its Tx, and there is one writer at
// a time. It is safe for concurrent use.
type DB struct {
	tables    []AnyTable
	slots     []int // by table ID, the position of the table's first tree among the roots; -1 if absent
	numTrees  int
	live      atomic.Pointer[generation]
	lastOwner atomic.Uint64 // see edit
	writeMu   sync.Mutex    // held by a write transaction, and while a restore swaps the state
	edit      *edit         // reused by successive write transactions
	// publishMu is held while a change becomes visible and fires its watches, so a reader that sees any part of the change finds
	// that all its watches have fired. It also guards the fields below.
	publishMu sync.RWMutex
	version   Version
	applied   uint64    // see Applied
	journals  []journal // by slot
	announced []journal // by slot; for the key watches
	registry  registry
}

// A generation is the state between two snapshot restores. A restore closes abandoned, which wakes all watchers of the old state.
type generation struct {
	roots     atomic.Pointer[[]*node] // root of each tree; a stored slice is immutable
	abandoned chan struct{}
}

// Open returns an empty DB with the given tables. It fails on duplicate table names, and on empty or duplicate index names.
func Open(tables ...AnyTable) (*DB, error) {
	db := &DB{tables: append([]AnyTable{indexes}, tables...)}
	for _, t := range db.tables {
		for t.tableID() >= len(db.slots) {
			db.slots = append(db.slots, -1)
		}
		if db.slots[t.tableID()] >= 0 {
			return nil, fmt.Errorf("duplicate table name %q", t.Name())
		}
		names := t.indexNames()
		for i, n := range names {
			if n == "" || slices.Contains(names[:i], n) {
				return nil, fmt.Errorf("table %s: invalid or duplicate index name %q", t.Name(), n)
			}
		}
		db.slots[t.tableID()] = db.numTrees
		db.numTrees += len(names)
	}
	db.journals = make([]journal, db.numTrees)
	db.resetJournals()
	db.announced, db.registry.trees = make([]journal, db.numTrees), make([]waitingKeys, db.numTrees)
	db.edit = newEdit(&db.lastOwner)
	db.edit.conserver = new(conserver)
	db.live.Store(newGeneration(db.emptyRoots()))
	return db, nil
}

// emptyRoots returns an empty tree for each slot.
func (db *DB) emptyRoots() []*node {
	roots := make([]*node, db.numTrees)
	for i := range roots {
		roots[i] = newRoot()
	}
	return roots
}

func newGeneration(roots []*node) *generation {
	g := &generation{abandoned: make(chan struct{})}
	g.roots.Store(&roots)
	return g
}

// IsEmpty reports whether the DB has no rows, not even index rows.
func (db *DB) IsEmpty() bool {
	for _, root := range *db.live.Load().roots.Load() {
		if root.leaf != nil || len(root.edges) > 0 {
			return false
		}
	}
	return true
}

// Read starts a read transaction on the current state. It does not block writers and need not be closed.
func (db *DB) Read() *Tx { return db.startRead(new(Tx), true) }

// ReadUnwatched is Read for a transaction that adds no watches.
func (db *DB) ReadUnwatched() *Tx { return db.startRead(new(Tx), false) }

// ReadFor is Read on behalf of a caller. Each lookup and row counts towards w, and so may wait for a turn or unwind: see
// fairqueue.Queue.Do.
func (db *DB) ReadFor(w *fairqueue.Work) *Tx { return db.startRead(&Tx{work: w}, true) }

// startRead points tx at the current state. Its callers are inlined, so a Tx that does not escape stays on the stack.
func (db *DB) startRead(tx *Tx, watched bool) *Tx {
	db.publishMu.RLock()
	defer db.publishMu.RUnlock()
	g := db.live.Load()
	tx.db, tx.roots = db, *g.roots.Load()
	tx.version, tx.applied = db.version, db.applied
	if watched {
		tx.watch = &WatchSet{abandoned: g.abandoned}
	}
	return tx
}

// Applied returns the log index of the last commit. After Restore it is the highest index that the snapshot records.
func (db *DB) Applied() uint64 {
	db.publishMu.RLock()
	defer db.publishMu.RUnlock()
	return db.applied
}

// Write starts a write transaction for the given log index. It blocks while another one is open. The caller must call Commit or
// Abort.
func (db *DB) Write(index uint64) *Tx {
	db.writeMu.Lock()
	g := db.live.Load()
	db.edit.start(*g.roots.Load())
	return &Tx{db: db, live: g, index: index, edit: db.edit}
}

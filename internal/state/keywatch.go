package state

import (
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"lictor/internal/foundation/retry"
)

// Some reads have no tree node of their own to watch: an absent key, an empty prefix, the keys of a Distinct index, and the rows of a
// PackedTable. They watch by key instead. A commit announces each key that it adds to a tree, removes from a Distinct index or changes
// in a PackedTable.
//
// A WatchSet is in the DB's registry only during Wait, so a read transaction still need not be closed. At other times it compares its
// keys with a short journal of announcements. If the journal does not reach back far enough, the nearest node's trigger decides, which
// may fire for a neighboring key but never misses a change.

const (
	// announcedKeys limits the journal of each tree's announcements.
	announcedKeys = 1024
	// maxAnnounced limits the announcements of one commit.
	maxAnnounced = 8192
	// maxKeyWatches limits the keys of one WatchSet. It watches the nearest node for any further ones.
	maxKeyWatches = 16384
	// keySetSize is the memory of an empty keySet and its channel, in bytes.
	keySetSize = 180
)

// A keyWatch watches one key of a tree, or all keys with a prefix.
type keyWatch struct {
	slot   int
	key    string
	prefix bool
	near   <-chan struct{} // of a node or leaf that changes whenever a watched key does
}

func (w keyWatch) matches(key string) bool {
	return key == w.key || (w.prefix && strings.HasPrefix(key, w.key))
}

// A keySet holds the key watches of one WatchSet.
type keySet struct {
	db      *DB
	watches set[keyWatch]
	changed trigger
	checked atomic.Uint64 // the Version up to which changed reflects the announcements
	waits   atomic.Int32  // calls of Wait in progress; changed under registry.mu
}

// watchKey adds a key watch to a read transaction. near is a trigger that fires whenever a watched key changes.
func (tx *Tx) watchKey(w keyWatch, near *trigger) {
	ws := tx.watch
	if ws == nil {
		return
	}
	if ws.keys == nil {
		ws.keys = &keySet{db: tx.db}
		ws.keys.checked.Store(uint64(tx.version))
		ws.channels.add(ws.keys.changed.channel())
	}
	if w.near = near.channel(); len(ws.keys.watches.items) < maxKeyWatches {
		ws.keys.watches.add(w)
	} else {
		ws.channels.add(w.near)
	}
}

// poll reports whether one of the keys has been announced. It takes no lock unless a nearby key has changed.
func (s *keySet) poll() bool {
	if s.waits.Load() == 0 && slices.ContainsFunc(s.watches.items, func(w keyWatch) bool { return retry.Closed(w.near) }) {
		s.db.publishMu.RLock()
		defer s.db.publishMu.RUnlock()
		s.catchUp()
	}
	return s.changed.hasFired()
}

// catchUp fires s if a key was announced since the last check. The caller holds db.publishMu.
func (s *keySet) catchUp() {
	since := Version(s.checked.Load())
	for _, w := range s.watches.items {
		if retry.Closed(w.near) && s.db.announced[w.slot].mayList(w, since) {
			s.changed.fire()
			break
		}
	}
	s.checked.Store(uint64(s.db.version))
}

// mayList reports whether a key that w watches has changed after since, or may have been dropped from the journal.
func (j *journal) mayList(w keyWatch, since Version) bool {
	if since < j.floor {
		return true
	}
	for _, c := range j.after(since) {
		if w.matches(c.key) {
			return true
		}
	}
	return false
}

// register lets commits fire s, until the matching call of unregister.
func (s *keySet) register() {
	s.db.publishMu.RLock()
	defer s.db.publishMu.RUnlock()
	r := &s.db.registry
	r.mu.Lock()
	defer r.mu.Unlock()
	if s.waits.Load() == 0 {
		s.catchUp()
		for _, w := range s.watches.items {
			r.trees[w.slot].add(w, s)
		}
	}
	s.waits.Add(1)
}

func (s *keySet) unregister() {
	s.db.publishMu.RLock()
	defer s.db.publishMu.RUnlock()
	r := &s.db.registry
	r.mu.Lock()
	defer r.mu.Unlock()
	s.checked.Store(uint64(s.db.version))
	if s.waits.Add(-1) == 0 {
		for _, w := range s.watches.items {
			r.trees[w.slot].remove(w, s)
		}
	}
}

// A registry finds the waiting sets by key. It holds only those of the calls of Wait in progress.
type registry struct {
	mu    sync.Mutex // guards trees among the readers of DB.publishMu; its writer needs no further lock
	trees []waitingKeys
}

// waitingKeys is one tree's part of the registry.
type waitingKeys struct {
	sets    map[waitingKey]map[*keySet]<-chan struct{} // the value is keyWatch.near
	lengths map[int]int                                // how many of the prefixes in sets have each length
}

type waitingKey struct {
	key    string
	prefix bool
}

func (t *waitingKeys) add(w keyWatch, s *keySet) {
	if t.sets == nil {
		t.sets, t.lengths = map[waitingKey]map[*keySet]<-chan struct{}{}, map[int]int{}
	}
	k := waitingKey{w.key, w.prefix}
	if t.sets[k] == nil {
		t.sets[k] = map[*keySet]<-chan struct{}{}
		if k.prefix {
			t.lengths[len(k.key)]++
		}
	}
	t.sets[k][s] = w.near
}

func (t *waitingKeys) remove(w keyWatch, s *keySet) {
	k := waitingKey{w.key, w.prefix}
	sets, found := t.sets[k]
	if delete(sets, s); !found || len(sets) > 0 {
		return
	}
	delete(t.sets, k)
	if k.prefix {
		if t.lengths[len(k.key)]--; t.lengths[len(k.key)] == 0 {
			delete(t.lengths, len(k.key))
		}
	}
	if len(t.sets) == 0 {
		*t = waitingKeys{} // a map never shrinks
	}
}

// fire fires the sets that wait for key or for one of its prefixes.
func (t *waitingKeys) fire(key string) {
	for s := range t.sets[waitingKey{key, false}] {
		s.changed.fire()
	}
	for length := range t.lengths {
		if length <= len(key) {
			for s := range t.sets[waitingKey{key[:length], true}] {
				s.changed.fire()
			}
		}
	}
}

// fireNear fires the sets whose nearest node has changed.
func (t *waitingKeys) fireNear() {
	for _, sets := range t.sets {
		for s, near := range sets {
			if retry.Closed(near) {
				s.changed.fire()
			}
		}
	}
}

// announce notes a key for the key watches.
func (e *edit) announce(slot int, key string) {
	if len(e.announced) < maxAnnounced {
		e.announced = append(e.announced, pendingKey{slot, key})
	}
}

// notifyKeys fires the key watches that a commit affects. old holds the roots with which e started. The caller holds db.publishMu, and
// has fired the triggers of the nodes.
func (db *DB) notifyKeys(e *edit, old []*node) {
	if len(e.announced) < maxAnnounced {
		for _, a := range e.announced {
			db.announced[a.slot].add(change{db.version, a.key}, announcedKeys)
			db.registry.trees[a.slot].fire(a.key)
		}
		return
	}
	for slot, root := range old { // announce has dropped keys
		if root != e.trees[slot].root {
			db.announced[slot] = journal{floor: db.version}
			db.registry.trees[slot].fireNear()
		}
	}
}

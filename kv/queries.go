package kv

import (
	"encoding/json"
	"strings"

	"lictor/internal/acl"
	"lictor/internal/rpc"
	"lictor/internal/state"
	"lictor/internal/view/list"
)

//go:generate go tool msgp -o queries_gen.go -tests=false -io=false

// The KV queries. Results are sorted by key and contain only keys that the token may read.
var (
	GetQuery  = rpc.Query[Get, []*Entry]{Name: "KV.Get"}
	ListQuery = rpc.Query[List, Tree]{Name: "KV.List"}
	KeysQuery = rpc.Query[Keys, KeyList]{Name: "KV.Keys"}
)

// Get requests one key. The result has at most one entry.
type Get struct{ Key string }

// List requests all entries under Prefix.
type List struct{ Prefix string }

// Keys requests all keys under Prefix. With a Separator, each key is truncated after the first separator that follows the prefix,
// and duplicates are removed.
type Keys struct{ Prefix, Separator string }

// A Tree is the result of ListQuery.
type Tree struct {
	Entries  []*Entry `msg:"Entries,allownil"`
	Filtered bool     // ACLs removed at least one entry
}

// MarshalJSON encodes only the entries.
func (t Tree) MarshalJSON() ([]byte, error) { return json.Marshal(t.Entries) }

// FilteredByACLs reports whether ACLs hid an entry.
func (t Tree) FilteredByACLs() bool { return t.Filtered }

// A KeyList is the result of KeysQuery. Keys is nil if there are no readable keys.
type KeyList struct {
	Keys     []string `msg:"Keys,allownil"`
	Filtered bool     // ACLs removed at least one key

	revision uint64 // a hash of the ModifyIndex of each readable key
}

// Revision implements view.Revised. It changes when a readable key below the prefix is written or deleted.
func (l KeyList) Revision() uint64 { return l.revision }

// MarshalJSON encodes only the keys.
func (l KeyList) MarshalJSON() ([]byte, error) { return json.Marshal(l.Keys) }

// authorizeList checks the permission for recursive reads of a prefix.
func authorizeList(az acl.Authorizer, prefix string) error {
	return acl.Require(az, acl.Key, prefix, acl.List)
}

// Get serves GetQuery.
func (s *Service) Get(tx *state.Tx, az acl.Authorizer, q *Get) ([]*Entry, uint64, error) {
	if err := acl.Require(az, acl.Key, q.Key, acl.Read); err != nil {
		return nil, 0, err
	}
	if e := Entries.Get(tx, q.Key); e != nil {
		return []*Entry{e}, e.ModifyIndex, nil
	}
	return nil, tx.Unwatched().Changed(Entries.Name(), Tombstones.Name()), nil
}

// List defines ListQuery.
func (s *Service) List() list.Query[List, *Entry, Tree] {
	return list.Query[List, *Entry, Tree]{
		Shape: list.Shape[*Entry, Tree]{
			Join:  func(entries []*Entry, filtered bool) Tree { return Tree{entries, filtered} },
			Split: func(t Tree) ([]*Entry, bool) { return t.Entries, t.Filtered },
			Key:   func(e *Entry) string { return e.Key },
		},
		Authorize: func(az acl.Authorizer, q *List) error { return authorizeList(az, q.Prefix) },
		Open: func(q *List) (*list.Source[*Entry], error) {
			readable := func(az acl.Authorizer, e *Entry) bool { return az.Allow(acl.Key, e.Key, acl.Read) }
			return &list.Source[*Entry]{Scan: q.scan, Changed: q.changed, Index: q.index, Readable: readable}, nil
		},
		WakesWhileEmpty: func(q List) bool { return q.parent() != "" },
	}
}

// parent returns the folder that contains the prefix, such as "config/" for "config/web/" and "config/web.yml". It is empty at the
// top level.
func (q *List) parent() string {
	return q.Prefix[:strings.LastIndexByte(strings.TrimSuffix(q.Prefix, "/"), '/')+1]
}

// isEmpty reports whether no key has the prefix. It adds no watch.
func (q *List) isEmpty(tx *state.Tx) bool {
	for range Entries.Prefix(tx.Unwatched(), "id", q.Prefix) {
		return false
	}
	return true
}

// hasTombstones reports whether a key with the prefix was deleted recently. It watches the tombstones, to notice when they are reaped.
func (q *List) hasTombstones(tx *state.Tx) bool {
	for range Tombstones.Prefix(tx, "id", q.Prefix) {
		return true
	}
	return false
}

// scan yields one changed key, or the whole prefix.
func (q *List) scan(tx *state.Tx, span list.Span, yield list.Yield[*Entry]) {
	if !span.Exact {
		for e := range Entries.Prefix(tx, "id", q.Prefix) {
			yield(e.Key, e, nil)
		}
	} else if e := Entries.Get(tx, span.Prefix); e != nil {
		yield(e.Key, e, nil)
	}
}

func (q *List) changed(c *list.Changes) {
	c.Each(Entries, "id", func(key string) {
		if strings.HasPrefix(key, q.Prefix) {
			c.Mark(list.Span{Prefix: key, Exact: true})
		}
	})
}

// index watches the prefix and returns its query index. Given the previous index, it reads only the changed keys; given 0, it scans
// the whole prefix.
//
// A prefix without keys watches its parent folder. Spring Cloud Consul blocks on its prefixes in turn, and would otherwise wait out
// each empty one before it notices a change in the next. The index is the table's, because the folder's would take a scan.
// A prefix with tombstones watches only itself, so that a worker that has emptied its queue does not wake for the jobs of others.
func (q *List) index(tx *state.Tx, changed []list.Span, index uint64) uint64 {
	if parent := q.parent(); parent != "" && q.isEmpty(tx) && !q.hasTombstones(tx) {
		Entries.Prefix(tx, "id", parent) // watches the folder without reading it
		return tx.Unwatched().Changed(Entries.Name(), Tombstones.Name())
	}
	if index == 0 {
		return walkPrefix(tx, q.Prefix, func(*Entry) {})
	}
	Entries.Prefix(tx, "id", q.Prefix) // watches the prefix without reading it
	tx = tx.Unwatched()
	for _, key := range changed {
		if e := Entries.Get(tx, key.Prefix); e != nil {
			index = max(index, e.ModifyIndex)
		} else if t := Tombstones.Get(tx, key.Prefix); t != nil {
			index = max(index, t.Index)
		} else {
			index = max(index, ReapedUpTo(tx))
		}
	}
	return index
}

// Keys serves KeysQuery.
func (s *Service) Keys(tx *state.Tx, az acl.Authorizer, q *Keys) (KeyList, uint64, error) {
	if err := authorizeList(az, q.Prefix); err != nil {
		return KeyList{}, 0, err
	}
	const multiplier = 0x9e3779b97f4a7c15 // large and odd
	var revision uint64
	var keys []string
	filtered, readsAll := false, az.Allow(acl.Key, "", acl.ReadAll)
	var folder string // the last one in keys
	index := walkPrefix(tx, q.Prefix, func(e *Entry) {
		if !readsAll && !az.Allow(acl.Key, e.Key, acl.Read) {
			filtered = true
			return
		}
		revision = revision*multiplier + e.ModifyIndex
		if folder != "" && strings.HasPrefix(e.Key, folder) {
			return
		}
		name, isFolder := q.folderOf(e.Key)
		keys = append(keys, strings.Clone(name))
		if isFolder {
			folder = keys[len(keys)-1]
		}
	})
	return KeyList{keys, filtered, revision}, index, nil
}

// folderOf truncates a key after the first separator that follows the prefix, and reports whether there is one.
func (q *Keys) folderOf(key string) (folder string, found bool) {
	if i := strings.Index(key[len(q.Prefix):], q.Separator); q.Separator != "" && i >= 0 {
		return key[:len(q.Prefix)+i+len(q.Separator)], true
	}
	return key, false
}

// walkPrefix calls visit for each entry under a prefix and returns the index of the last write or deletion there. visit must
// not retain the entry, and must clone its key to retain that.
func walkPrefix(tx *state.Tx, prefix string, visit func(*Entry)) uint64 {
	var index uint64
	for e := range Entries.Scan(tx, prefix) {
		index = max(index, e.ModifyIndex)
		visit(e)
	}
	unwatched := tx.Unwatched() // the watch on the entries already covers deletions
	for t := range Tombstones.Scan(unwatched, prefix) {
		index = max(index, t.Index)
	}
	if index == 0 {
		index = unwatched.Changed(Entries.Name(), Tombstones.Name())
	}
	return index
}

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

// The queries. Their answers hold what the token may read, in the order of the keys.
var (
	GetQuery  = rpc.Query[Get, []*Entry]{Name: "KV.Get"}
	ListQuery = rpc.Query[List, Tree]{Name: "KV.List"}
	KeysQuery = rpc.Query[Keys, KeyList]{Name: "KV.Keys"}
)

// Get asks for one key; the answer has one entry or none.
type Get struct{ Key string }

// List asks for all entries whose key begins with Prefix.
type List struct{ Prefix string }

// Keys asks for all keys that begin with Prefix, cut after the first Separator behind it, if there is one.
type Keys struct{ Prefix, Separator string }

// A Tree is entries below a prefix. Its JSON is the entries alone.
type Tree struct {
	Entries  []*Entry `msg:"Entries,allownil"`
	Filtered bool     // there are others that the token may not read
}

// MarshalJSON writes the entries.
func (t Tree) MarshalJSON() ([]byte, error) { return json.Marshal(t.Entries) }

// FilteredByACLs reports whether ACLs hid an entry.
func (t Tree) FilteredByACLs() bool { return t.Filtered }

// A KeyList is keys below a prefix: nil if there are none that may be read. Its JSON is the keys alone.
type KeyList struct {
	Keys     []string `msg:"Keys,allownil"`
	Filtered bool     // there are others that the token may not read
}

// MarshalJSON writes the keys.
func (l KeyList) MarshalJSON() ([]byte, error) { return json.Marshal(l.Keys) }

// mayList tells whether a token may read recursively at all.
func mayList(az acl.Authorizer, prefix string) error {
	return acl.Require(az, acl.Key, prefix, acl.List)
}

// Get answers GetQuery.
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
		Authorize: func(az acl.Authorizer, q *List) error { return mayList(az, q.Prefix) },
		Open: func(q *List) (*list.Source[*Entry], error) {
			readable := func(az acl.Authorizer, e *Entry) bool { return az.Allow(acl.Key, e.Key, acl.Read) }
			return &list.Source[*Entry]{Scan: q.scan, Changed: q.changed, Index: q.index, Readable: readable}, nil
		},
	}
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

// index raises the prefix's index to that of the changed keys.
func (q *List) index(tx *state.Tx, changed []list.Span, index uint64) uint64 {
	if index == 0 {
		return tree(tx, q.Prefix, func(*Entry) {})
	}
	Entries.Prefix(tx, "id", q.Prefix) // watches the prefix without reading it
	tx = tx.Unwatched()
	for _, key := range changed {
		if e := Entries.Get(tx, key.Prefix); e != nil {
			index = max(index, e.ModifyIndex)
		} else if t := Tombstones.Get(tx, key.Prefix); t != nil {
			index = max(index, t.Index)
		} else {
			index = max(index, ForgottenUpTo(tx))
		}
	}
	return index
}

// Keys answers KeysQuery.
func (s *Service) Keys(tx *state.Tx, az acl.Authorizer, q *Keys) (KeyList, uint64, error) {
	if err := mayList(az, q.Prefix); err != nil {
		return KeyList{}, 0, err
	}
	var keys []string
	filtered := false
	index := tree(tx, q.Prefix, func(e *Entry) {
		if !az.Allow(acl.Key, e.Key, acl.Read) {
			filtered = true
			return
		}
		k := e.Key
		if i := strings.Index(k[len(q.Prefix):], q.Separator); q.Separator != "" && i >= 0 {
			k = k[:len(q.Prefix)+i+len(q.Separator)]
		}
		if n := len(keys); n == 0 || keys[n-1] != k {
			keys = append(keys, k)
		}
	})
	return KeyList{keys, filtered}, index, nil
}

// tree visits the entries below a prefix and returns the index at which anything there has last changed.
func tree(tx *state.Tx, prefix string, visit func(*Entry)) uint64 {
	var index uint64
	for e := range Entries.Prefix(tx, "id", prefix) {
		index = max(index, e.ModifyIndex)
		visit(e)
	}
	quiet := tx.Unwatched() // a deletion shows in the entries, too
	for t := range Tombstones.Prefix(quiet, "id", prefix) {
		index = max(index, t.Index)
	}
	if index == 0 {
		index = quiet.Changed(Entries.Name(), Tombstones.Name())
	}
	return index
}

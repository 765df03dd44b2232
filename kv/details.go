package kv

import (
	"encoding/json"
	"strings"

	"lictor/internal/acl"
	"lictor/internal/rpc"
	"lictor/internal/state"
	"lictor/kv/revision"
)

//go:generate go tool msgp -o details_gen.go -tests=false -io=false

// DetailsQuery is KeysQuery with a description of each key.
var DetailsQuery = rpc.Query[Keys, DetailList]{Name: "KV.Details", Feature: "listing key details"}

// Details describe a key without its value. A folder has only a Key, which ends with the separator.
type Details struct {
	Key         string
	Folder      bool
	Size        int // of the value, in bytes
	Flags       uint64
	Session     string
	TTL         string
	ModifyIndex uint64

	// The last change of the value or flags, if KV history has it.
	Time       string `json:",omitempty"` // RFC 3339
	AccessorID string `json:",omitempty"`
	Author     string `json:",omitempty"`
	Note       string `json:",omitempty"`
}

// A DetailList is the result of DetailsQuery.
type DetailList struct {
	Rows     []Details `msg:"Rows,allownil"`
	Filtered bool      // ACLs removed at least one key
}

// MarshalJSON encodes only the rows.
func (l DetailList) MarshalJSON() ([]byte, error) {
	return json.Marshal(append([]Details{}, l.Rows...))
}

// Details serves DetailsQuery.
func (s *Service) Details(tx *state.Tx, az acl.Authorizer, q *Keys) (DetailList, uint64, error) {
	if err := authorizeList(az, q.Prefix); err != nil {
		return DetailList{}, 0, err
	}
	var l DetailList
	unwatched, readsAll := tx.Unwatched(), az.Allow(acl.Key, "", acl.ReadAll)
	index := walkPrefix(tx, q.Prefix, func(e *Entry) {
		switch folder, inFolder := q.folderOf(e.Key); {
		case !readsAll && !az.Allow(acl.Key, e.Key, acl.Read):
			l.Filtered = true
		case !inFolder:
			l.Rows = append(l.Rows, e.details(unwatched))
		case len(l.Rows) == 0 || l.Rows[len(l.Rows)-1].Key != folder:
			l.Rows = append(l.Rows, Details{Key: strings.Clone(folder), Folder: true})
		}
	})
	return l, max(index, revision.Watch(tx, q.Prefix)), nil
}

func (e *Entry) details(tx *state.Tx) Details {
	d := Details{Key: strings.Clone(e.Key), Size: len(e.Value), Flags: e.Flags, Session: e.Session, TTL: e.TTL, ModifyIndex: e.ModifyIndex}
	if r := revision.Latest(tx, e.Key); r != nil && !r.Deleted() {
		d.Time, d.AccessorID, d.Author, d.Note = r.Time, r.AccessorID, r.Author, r.Note
	}
	return d
}

package configentry

import (
	"iter"

	"lictor/catalog"
	"lictor/internal/acl"
	"lictor/internal/rpc"
	"lictor/internal/state"
)

//go:generate go tool msgp -o queries_gen.go -tests=false -io=false

// The queries for config entries. Results include only entries that the token may read.
var (
	GetQuery  = rpc.Query[Get, Listing]{Name: "ConfigEntry.Get"}
	ListQuery = rpc.Query[List, Listing]{Name: "ConfigEntry.List"}
)

// A Listing is a query result with any number of entries.
type Listing = catalog.Listing[*Entry]

// Get is the request for one entry. The result is empty if the entry does not exist.
type Get struct{ Kind, Name string }

// List is the request for the entries of one kind, or of all kinds if Kind is empty. Filter may select the kind's fields.
type List struct {
	Kind   string
	Filter string
	// ForService makes JWT providers readable with service:write on this service, whose proxy needs them.
	ForService string `msg:"ForService,omitempty"`
}

// Get serves GetQuery.
func (s *Service) Get(tx *state.Tx, az acl.Authorizer, q *Get) (Listing, uint64, error) {
	if !KnownKind(q.Kind) {
		return Listing{}, 0, unknownKind(q.Kind)
	}
	if err := authorizeStored(tx, az, q.Kind, q.Name, acl.Read); err != nil {
		return Listing{}, 0, err
	}
	e := Find(tx, q.Kind, q.Name)
	if e == nil {
		return Listing{}, tx.Unwatched().Changed(kindIndex + q.Kind), nil
	}
	return Listing{Rows: []*Entry{e}}, e.ModifyIndex, nil
}

// List serves ListQuery.
func (s *Service) List(tx *state.Tx, az acl.Authorizer, q *List) (Listing, uint64, error) {
	var l Listing
	match, err := newFilter(q.Kind, q.Filter)
	if err != nil {
		return l, 0, err
	}
	unwatched := tx.Unwatched()
	var index uint64
	var all iter.Seq[*Entry]
	switch {
	case q.Kind == "":
		index, all = tx.Changed(Entries.Name()), Entries.All(unwatched)
	case KnownKind(q.Kind):
		index, all = tx.Changed(kindIndex+q.Kind), Entries.Prefix(unwatched, "id", state.Key(q.Kind))
	default:
		return l, 0, unknownKind(q.Kind)
	}
	forProxy := q.Kind == JWTProvider && q.ForService != "" && az.Allow(acl.Service, q.ForService, acl.Write)
	for e := range all {
		if !forProxy && authorize(az, e.Kind, e.Name, acl.Read) != nil {
			l.Filtered = true
			continue
		}
		ok, err := match(e)
		if err != nil {
			return l, 0, err
		}
		if ok {
			l.Rows = append(l.Rows, e)
		}
	}
	return l, index, nil
}

package configentry

import (
	"cmp"
	"strings"

	"lictor/catalog"
	"lictor/internal/acl"
	"lictor/internal/rpc"
	"lictor/internal/state"
	"lictor/internal/view/list"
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

// List defines ListQuery.
func (s *Service) List() catalog.ListQuery[List, *Entry] {
	return catalog.ListQuery[List, *Entry]{Shape: list.Listing((*Entry).Key), Open: openList, CutFilter: List.cutFilter, Compile: compileFilter}
}

func openList(q *List) (*list.Source[*Entry], error) {
	prefix, index := "", Entries.Name()
	if q.Kind != "" {
		if !KnownKind(q.Kind) {
			return nil, unknownKind(q.Kind)
		}
		prefix, index = state.Key(q.Kind), kindIndex+q.Kind
	}
	return &list.Source[*Entry]{
		Scan: func(tx *state.Tx, span list.Span, yield list.Yield[*Entry]) {
			for e := range Entries.Prefix(tx, "id", cmp.Or(span.Prefix, prefix)) {
				yield(e.Key(), e, nil)
			}
		},
		Changed: func(c *list.Changes) {
			c.Each(Entries, "id", func(key string) {
				if strings.HasPrefix(key, prefix) {
					c.MarkPrefix(key)
				}
			})
		},
		Index: func(tx *state.Tx, _ []list.Span, _ uint64) uint64 { return tx.Changed(index) },
		Readable: func(az acl.Authorizer, e *Entry) bool {
			forProxy := q.Kind == JWTProvider && q.ForService != "" && az.Allow(acl.Service, q.ForService, acl.Write)
			return forProxy || authorize(az, e.Kind, e.Name, acl.Read) == nil
		},
	}, nil
}

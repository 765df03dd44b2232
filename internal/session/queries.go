package session

import (
	"iter"

	"lictor/catalog"
	"lictor/internal/acl"
	"lictor/internal/rpc"
	"lictor/internal/state"
)

//go:generate go tool msgp -o queries_gen.go -tests=false -io=false

// The session queries. Results contain only sessions that the token may read.
var (
	InfoQuery = rpc.Query[Info, Listing]{Name: "Session.Info"}
	ListQuery = rpc.Query[List, Listing]{Name: "Session.List"}
	NodeQuery = rpc.Query[OnNode, Listing]{Name: "Session.Node"}
)

// A Listing is the result of a session query.
type Listing = catalog.Listing[*Session]

// Info requests one session by ID. The result has at most one row.
type Info struct{ ID string }

// List requests all sessions.
type List struct{}

// OnNode requests the sessions of a node.
type OnNode struct{ Node string }

// Info serves InfoQuery.
func (s *Service) Info(tx *state.Tx, az acl.Authorizer, q *Info) (Listing, uint64, error) {
	found := Find(tx, NormalizeID(q.ID))
	if found == nil {
		return Listing{}, tx.Unwatched().Changed(Sessions.Name()), nil
	}
	return filterReadable(az, func(yield func(*Session) bool) { yield(found) }), found.ModifyIndex, nil
}

// List serves ListQuery.
func (s *Service) List(tx *state.Tx, az acl.Authorizer, _ *List) (Listing, uint64, error) {
	index := tx.Changed(Sessions.Name())
	return filterReadable(az, Sessions.All(tx.Unwatched())), index, nil
}

// OnNode serves NodeQuery.
func (s *Service) OnNode(tx *state.Tx, az acl.Authorizer, q *OnNode) (Listing, uint64, error) {
	return filterReadable(az, Sessions.Each(tx, "node", state.FoldKey(q.Node))), tx.Unwatched().Changed(Sessions.Name()), nil
}

// filterReadable lists the sessions on whose node the token has session:read.
func filterReadable(az acl.Authorizer, all iter.Seq[*Session]) Listing {
	var l Listing
	for s := range all {
		if s.Allows(az, acl.Read) {
			l.Rows = append(l.Rows, s)
		} else {
			l.Filtered = true
		}
	}
	return l
}

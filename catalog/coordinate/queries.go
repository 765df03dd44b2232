package coordinate

import (
	"strings"

	"lictor/internal/acl"
	"lictor/internal/rpc"
	"lictor/internal/state"
)

//go:generate go tool msgp -o queries_gen.go -tests=false -io=false

// The coordinate queries. Results are sorted by node name and contain only nodes that the token may read.
var (
	NodesQuery = rpc.Query[Nodes, acl.Listing[*Entry]]{Name: "Coordinate.Nodes"}
	NodeQuery  = rpc.Query[OneNode, []*Entry]{Name: "Coordinate.Node"}
)

// Nodes requests the coordinates of all nodes, or of those in Segment if it is set.
type Nodes struct{ Segment string }

// OneNode requests a node's coordinate in each of its segments, or only in Segment if it is set.
type OneNode struct {
	Node    string
	Segment string
}

// Nodes serves NodesQuery.
func (s *Service) Nodes(tx *state.Tx, az acl.Authorizer, q *Nodes) (acl.Listing[*Entry], uint64, error) {
	index := tx.Changed(entries.Name())
	var found acl.Listing[*Entry]
	for e := range entries.All(tx.Unwatched()) {
		switch {
		case q.Segment != "" && q.Segment != e.Segment:
		case az.Allow(acl.Node, e.Node, acl.Read):
			found.Rows = append(found.Rows, e)
		default:
			found.Filtered = true
		}
	}
	return found, index, nil
}

// Node serves NodeQuery.
func (s *Service) Node(tx *state.Tx, az acl.Authorizer, q *OneNode) ([]*Entry, uint64, error) {
	if err := acl.Require(az, acl.Node, q.Node, acl.Read); err != nil {
		return nil, 0, err
	}
	index := tx.Changed(nodeIndex + strings.ToLower(q.Node))
	unwatched := tx.Unwatched()
	if index == 0 {
		index = unwatched.Changed(entries.Name())
	}
	found := []*Entry{}
	for e := range entries.Prefix(unwatched, "id", key(q.Node)) {
		if q.Segment == "" || q.Segment == e.Segment {
			found = append(found, e)
		}
	}
	return found, index, nil
}

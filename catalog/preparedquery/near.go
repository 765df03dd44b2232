package preparedquery

import (
	"cmp"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"lictor/catalog"
	"lictor/catalog/coordinate"
	"lictor/internal/acl"
	"lictor/internal/state"
)

// resolveNear returns the node to sort by, or "". The request's Near overrides near, which is the query's. The index is 0 unless
// the node was looked up in the catalog.
func (m *Manager) resolveNear(tx *state.Tx, az acl.Authorizer, e *Execute, near string) (node string, index uint64, err error) {
	near = cmp.Or(e.Near, near)
	switch near {
	case NearAgent:
		return e.Agent, 0, nil
	case NearIP:
		if e.IP == "" {
			return "", 0, nil
		}
		owners, index, err := m.Catalog.AtAddress(tx, az, &catalog.AtAddress{Address: e.IP})
		if err != nil || owners == nil || len(owners.Nodes) == 0 {
			return "", index, err
		}
		return owners.Nodes[0].Node, index, nil
	}
	if near == e.Near && near != e.Agent && !az.Allow(acl.Node, near, acl.Read) {
		return "", 0, nil // the order would reveal the position of a hidden node
	}
	return near, 0, nil
}

// Origin serves OriginQuery. It discloses a coordinate only if the token that the query runs with may read the node, and a name
// only if the caller has sent it or may read it.
func (m *Manager) Origin(tx *state.Tx, caller acl.Authorizer, e *Execute) (Origin, uint64, error) {
	p, err := m.plan(tx, e)
	if err != nil || p.query == nil {
		return Origin{}, p.index, err
	}
	az := p.authorizer(caller)
	node, at, err := m.resolveNear(tx, az, e, p.query.Service.Near)
	index := max(p.index, at, coordinate.Index(tx.Unwatched()))
	if err != nil || node == "" {
		return Origin{}, index, err
	}
	knowsName := node == e.Agent || node == e.Near || caller.Allow(acl.Node, node, acl.Read)
	if !knowsName || !az.Allow(acl.Node, node, acl.Read) {
		return Origin{Hidden: true}, index, nil
	}
	return Origin{Node: node, Coord: coordinate.Find(tx, node)}, index, nil
}

// distance returns a sort key that puts the origin first, even without a coordinate, and nodes at an unknown distance last.
func (o *Origin) distance(node string, at *coordinate.Coordinate) time.Duration {
	switch {
	case strings.EqualFold(o.Node, node):
		return math.MinInt64
	case o.Coord == nil || at == nil:
		return math.MaxInt64
	}
	return o.Coord.Distance(at)
}

// DistanceTo returns the sort key of a row that has an Entry.
func (o *Origin) DistanceTo(r *Row) time.Duration { return o.distance(r.Entry.Node.Node, r.Coord) }

// sortByDistance orders the instances by the distance of each position, and ranks them. If all are equally far, the result
// counts as unsorted, so that agents that do not know Ranks shuffle it too.
func (r *Response) sortByDistance(distance func(position int) time.Duration) {
	type measured struct {
		entry    *catalog.Entry
		distance time.Duration
	}
	all := make([]measured, len(r.Nodes))
	for i, e := range r.Nodes {
		all[i] = measured{e, distance(i)}
	}
	slices.SortStableFunc(all, func(a, b measured) int { return cmp.Compare(a.distance, b.distance) })
	ranks, rank := make([]int, len(all)), 1
	for i, m := range all {
		if i > 0 && m.distance != all[i-1].distance {
			rank++
		}
		r.Nodes[i], ranks[i] = m.entry, rank
	}
	if rank > 1 {
		r.Sorted, r.Ranks = true, ranks
	}
}

// Rank returns the rank of the instance at a position of Nodes, or 0 if it has none.
func (r *Response) Rank(position int) int {
	if position >= len(r.Ranks) {
		return 0
	}
	return r.Ranks[position]
}

// ShuffleTies shuffles each run of items whose positions have the same rank. Items of rank 0 stay in place.
func ShuffleTies[T any](items []T, rank func(position int) int) {
	for start := 0; start < len(items); {
		end := start + 1
		for end < len(items) && rank(start) != 0 && rank(end) == rank(start) {
			end++
		}
		shuffle(items[start:end])
		start = end
	}
}

func shuffle[T any](items []T) {
	rand.Shuffle(len(items), func(i, j int) { items[i], items[j] = items[j], items[i] })
}

// Choose returns up to limit instances, or all if limit is 0 or less. It shuffles them, or only those at equal distances if they
// are sorted. It does not modify the Response, which is shared.
func (r *Response) Choose(limit int) []*catalog.Entry {
	nodes := slices.Clone(r.Nodes)
	if r.Sorted {
		ShuffleTies(nodes, r.Rank)
	} else {
		shuffle(nodes)
	}
	if limit > 0 && len(nodes) > limit {
		nodes = nodes[:limit]
	}
	return nodes
}

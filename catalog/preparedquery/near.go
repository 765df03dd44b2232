package preparedquery

import (
	"cmp"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"lictor/catalog"
	"lictor/internal/acl"
	"lictor/internal/state"
)

// resolveNear returns the node to sort by, or "". The request's Near overrides near, which is the query's.
func (m *Manager) resolveNear(tx *state.Tx, az acl.Authorizer, r *Response, e *Execute, near string) (string, error) {
	near = cmp.Or(e.Near, near)
	switch near {
	case NearAgent:
		return e.Agent, nil
	case NearIP:
		r.ByIP = true
		if e.IP == "" {
			return "", nil
		}
		owners, _, err := m.Catalog.AtAddress(tx, az, &catalog.AtAddress{Address: e.IP})
		if err != nil || owners == nil || len(owners.Nodes) == 0 {
			return "", err
		}
		return owners.Nodes[0].Node, nil
	}
	if near == e.Near && near != e.Agent && !az.Allow(acl.Node, near, acl.Read) {
		return "", nil // the order would reveal the position of a hidden node
	}
	return near, nil
}

// sortByDistance orders the instances by their distance from a node, and ranks them. If all are equally far, the result
// counts as unsorted, so that agents that do not know Ranks shuffle it too.
func (m *Manager) sortByDistance(tx *state.Tx, r *Response, origin string) {
	distances := make(map[*catalog.Entry]time.Duration, len(r.Nodes))
	for _, e := range r.Nodes {
		distances[e] = m.distance(tx, origin, e.Node.Node)
	}
	slices.SortStableFunc(r.Nodes, func(a, b *catalog.Entry) int { return cmp.Compare(distances[a], distances[b]) })
	ranks, rank := make([]int, len(r.Nodes)), 1
	for i, e := range r.Nodes {
		if i > 0 && distances[e] != distances[r.Nodes[i-1]] {
			rank++
		}
		ranks[i] = rank
	}
	if rank > 1 {
		r.Sorted, r.Ranks = true, ranks
	}
}

// distance returns a sort key that puts the origin first, even without a coordinate, and nodes at an unknown distance last.
func (m *Manager) distance(tx *state.Tx, origin, node string) time.Duration {
	if strings.EqualFold(origin, node) {
		return math.MinInt64
	}
	if m.Catalog.Distance == nil {
		return math.MaxInt64
	}
	rtt, known := m.Catalog.Distance(tx, origin, node)
	if !known {
		return math.MaxInt64
	}
	return rtt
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

package summary

import (
	"cmp"
	"slices"
	"strings"

	"lictor/catalog"
	"lictor/internal/acl"
	"lictor/internal/foundation/fairqueue"
	"lictor/internal/state"
)

// NodePage serves NodePageQuery. It reads only nodes and failing checks, so healthy instances cost nothing.
func (Service) NodePage(tx *state.Tx, az acl.Authorizer, q *PageRequest) (NodePage, uint64, error) {
	nodes := slices.Collect(catalog.AllNodes(tx.Unwatched()))
	failing, index := catalog.FailingChecks(tx)
	stored := len(nodes) + len(failing)
	nodes = slices.DeleteFunc(nodes, func(n *catalog.Node) bool { return !n.Readable(az) })
	failing = slices.DeleteFunc(failing, func(c *catalog.Check) bool { return !c.Readable(az) })
	page, err := PageNodes(tx.Work(), nodes, failing, q)
	page.Filtered = len(nodes)+len(failing) < stored
	return page, max(index, catalog.WatchNodes(tx)), err
}

// PageNodes builds a page from all readable nodes and their critical and warning checks. It does not modify its arguments.
func PageNodes(w *fairqueue.Work, nodes []*catalog.Node, failing []*catalog.Check, q *PageRequest) (NodePage, error) {
	byNode := map[string][]*catalog.Check{}
	for _, c := range failing {
		node := strings.ToLower(c.Node)
		byNode[node] = append(byNode[node], c)
	}
	rows := make([]nodeRow, len(nodes))
	for i, n := range nodes {
		w.Count(fairqueue.LookupCost)
		rows[i] = newNodeRow(n, byNode[strings.ToLower(n.Node)])
	}
	rows, counts, err := nodePager.page(w, rows, q)
	page := NodePage{PageCounts: counts, Nodes: make([]ListedNode, len(rows))}
	for i, row := range rows {
		page.Nodes[i] = ListedNode{Node: row.Node, Checks: append([]*catalog.Check{}, byNode[strings.ToLower(row.Node.Node)]...)}
	}
	return page, err
}

// A nodeRow is a node with the health of its own checks and of its instances' checks. Both are passing if none fails.
type nodeRow struct {
	*catalog.Node
	own, services health
}

func newNodeRow(n *catalog.Node, failing []*catalog.Check) nodeRow {
	var own, services []*catalog.Check
	for _, c := range failing {
		if c.ServiceID == "" {
			own = append(own, c)
		} else {
			services = append(services, c)
		}
	}
	return nodeRow{n, min(healthOf(own), passing), min(healthOf(services), passing)}
}

var nodePager = pager[nodeRow]{
	terms: func(n nodeRow, text *searchText) {
		text.add(n.Node.Node, n.Address)
		text.addOrigin(n.Node)
		text.addMeta(n.Meta)
	},
	statuses: func(n nodeRow) healthSet { return n.own.set() },
	order: func(a, b nodeRow) int {
		switch {
		case a.own != b.own:
			return cmp.Compare(a.own, b.own)
		case (a.services == passing) != (b.services == passing): // nodes with failing instances come first
			return cmp.Compare(a.services, b.services)
		}
		return compareNames(a.Node.Node, b.Node.Node)
	},
	sortKeys: map[string]func(a, b nodeRow) int{
		"node":           func(a, b nodeRow) int { return compareNames(a.Node.Node, b.Node.Node) },
		"health":         func(a, b nodeRow) int { return cmp.Compare(a.own, b.own) },
		"service-checks": func(a, b nodeRow) int { return cmp.Compare(a.services, b.services) },
		"address":        func(a, b nodeRow) int { return compareNames(a.Address, b.Address) },
	},
}

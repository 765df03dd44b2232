package summary

import (
	"iter"
	"maps"
	"slices"

	"lictor/catalog"
	"lictor/internal/acl"
	"lictor/internal/state"
)

// Overview serves OverviewQuery.
func (s Service) Overview(tx *state.Tx, az acl.Authorizer, q *OverviewRequest) (Overview, uint64, error) {
	if err := acl.Require(az, acl.Operator, "", acl.Read); err != nil {
		return Overview{}, 0, err
	}
	index := catalog.WatchAll(tx)
	tx = tx.Unwatched()
	if q.Totals {
		return s.totals(tx, az), index, nil
	}
	return overviewOf(tx, az, catalog.AllNodes(tx)), index, nil
}

// totals reads the checks only of the nodes on which one fails. Everything else is passing.
func (s Service) totals(tx *state.Tx, az acl.Authorizer) Overview {
	failing, _ := catalog.FailingChecks(tx)
	affected := map[*catalog.Node]bool{}
	for _, c := range failing {
		affected[catalog.FindNode(tx, c.Node)] = true
	}
	delete(affected, nil)
	nodes := 0
	for n := range catalog.AllNodes(tx) {
		if n.Readable(az) {
			nodes++
		}
	}
	part := overviewOf(tx, az, maps.Keys(affected))
	return Overview{Nodes: withTotal(part.Nodes, nodes), Services: withTotal(part.Services, s.countInstances(tx, az)), Checks: []HealthCount{}}
}

// countInstances uses the compact catalog if hidden nodes would make catalog.CountInstances read every instance.
func (s Service) countInstances(tx *state.Tx, az acl.Authorizer) int {
	if s.Compact != nil && !az.Allow(acl.Node, "", acl.ReadAll) {
		return s.Compact.countInstances(tx, az)
	}
	return catalog.CountInstances(tx, az)
}

// withTotal adds up counts that include everything that fails, and counts the rest of total as passing.
func withTotal(counts []HealthCount, total int) []HealthCount {
	sum := HealthCount{Total: total}
	for _, c := range counts {
		sum.Warning, sum.Critical = sum.Warning+c.Warning, sum.Critical+c.Critical
	}
	sum.Passing = total - sum.Warning - sum.Critical
	return []HealthCount{sum}
}

func overviewOf(tx *state.Tx, az acl.Authorizer, selected iter.Seq[*catalog.Node]) Overview {
	nodes, services, checks := healthCounts{}, healthCounts{}, healthCounts{}
	for rows := range catalog.ScanNodes(tx, selected) {
		if !rows.Node.Readable(az) {
			continue
		}
		nodes.add("", rows.NodeChecks...)
		for _, c := range rows.Checks {
			if c.Readable(az) {
				checks.add(c.Name, c)
			}
		}
		for _, e := range rows.Entries {
			if e.Readable(az) {
				services.add(e.Service.Service, e.Checks...)
			}
		}
	}
	return Overview{Nodes: nodes.sorted(), Services: services.sorted(), Checks: checks.sorted()}
}

type healthCounts map[string]*HealthCount

// add counts one object by the worst of its checks.
func (h healthCounts) add(name string, checks ...*catalog.Check) {
	has := func(status string) bool {
		return slices.ContainsFunc(checks, func(c *catalog.Check) bool { return c.Status == status })
	}
	count := h[name]
	if count == nil {
		count = &HealthCount{Name: name}
		h[name] = count
	}
	count.Total++
	switch {
	case has(catalog.Critical):
		count.Critical++
	case has(catalog.Warning):
		count.Warning++
	default:
		count.Passing++
	}
}

func (h healthCounts) sorted() []HealthCount {
	counts := make([]HealthCount, 0, len(h))
	for _, name := range slices.Sorted(maps.Keys(h)) {
		counts = append(counts, *h[name])
	}
	return counts
}

package summary

import (
	"maps"
	"slices"

	"lictor/catalog"
	"lictor/internal/acl"
	"lictor/internal/state"
)

// Overview serves OverviewQuery.
func (Service) Overview(tx *state.Tx, az acl.Authorizer, _ *struct{}) (Overview, uint64, error) {
	if err := acl.Require(az, acl.Operator, "", acl.Read); err != nil {
		return Overview{}, 0, err
	}
	index := catalog.WatchAll(tx)
	tx = tx.Unwatched()
	nodes, services, checks := healthCounts{}, healthCounts{}, healthCounts{}
	for n := range catalog.AllNodes(tx) {
		if !n.Readable(az) {
			continue
		}
		var nodeChecks []*catalog.Check
		for c := range catalog.ChecksOn(tx, n.Node) {
			if c.Readable(az) {
				checks.add(c.Name, c)
			}
			if c.ServiceID == "" {
				nodeChecks = append(nodeChecks, c)
			}
		}
		nodes.add("", nodeChecks...)
	}
	for e := range catalog.AllEntries(tx) {
		if e.Readable(az) {
			services.add(e.Service.Service, e.Checks...)
		}
	}
	return Overview{Nodes: nodes.sorted(), Services: services.sorted(), Checks: checks.sorted()}, index, nil
}

type healthCounts map[string]HealthCount

// add counts one object by the worst of its checks.
func (h healthCounts) add(name string, checks ...*catalog.Check) {
	has := func(status string) bool {
		return slices.ContainsFunc(checks, func(c *catalog.Check) bool { return c.Status == status })
	}
	count := h[name]
	count.Name = name
	count.Total++
	switch {
	case has(catalog.Critical):
		count.Critical++
	case has(catalog.Warning):
		count.Warning++
	default:
		count.Passing++
	}
	h[name] = count
}

func (h healthCounts) sorted() []HealthCount {
	counts := make([]HealthCount, 0, len(h))
	for _, name := range slices.Sorted(maps.Keys(h)) {
		counts = append(counts, h[name])
	}
	return counts
}

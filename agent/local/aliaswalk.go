package local

import (
	"slices"

	"lictor/catalog"
)

// An aliasWalk collects the checks that an alias of a local service mirrors. Aliases can form a cycle, as between a sidecar and a
// service that aliases it. They would then keep each other critical, or pass a status around without end. The walk therefore
// replaces an alias that leads back to its own service with the checks of that alias's target.
type aliasWalk struct {
	table       *table
	own, target string // IDs of the alias check's service, which is "" for a node check, and of the aliased one

	visited []*service
	rows    []*catalog.Check
}

// collect adds the checks of a service.
func (w *aliasWalk) collect(e *service) {
	w.visited = append(w.visited, e)
	for _, id := range sortedKeys(e.checks) {
		c := e.checks[id]
		switch next := w.table.aliasedService(c); {
		case next == nil || !w.table.leadsTo(next, w.own, map[*service]bool{}):
			w.add(c.row)
		case next.row.ID != w.own && !slices.Contains(w.visited, next):
			w.collect(next)
		}
	}
}

// add adds a check as one of the target, because package health ignores those of other services.
func (w *aliasWalk) add(row *catalog.Check) {
	if row.ServiceID != w.target {
		row = copyCheck(row)
		row.ServiceID = w.target
	}
	w.rows = append(w.rows, row)
}

// leadsTo reports whether e is the service id, or mirrors it through a chain of local aliases.
func (t *table) leadsTo(e *service, id string, seen map[*service]bool) bool {
	if e.row.ID == id {
		return true
	}
	seen[e] = true
	for _, c := range e.checks {
		if next := t.aliasedService(c); next != nil && !seen[next] && t.leadsTo(next, id, seen) {
			return true
		}
	}
	return false
}

// aliasedService returns the local service that a check mirrors, or nil.
func (t *table) aliasedService(c *check) *service {
	if !t.isLocalAlias(c) {
		return nil
	}
	return t.service(c.def.AliasService)
}

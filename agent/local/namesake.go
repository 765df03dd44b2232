package local

import (
	"slices"
	"strings"
)

// The catalog ignores the letter case of IDs, and this agent does not. A write for CART therefore changes the row of cart. The servers
// deny that to a token that may not, so the agent must not repeat such a write with a token of its own.

// concernsNamesake reports whether a write could change the row of another registration.
func (t *table) concernsNamesake(w *write) bool {
	return slices.ContainsFunc(w.entries, func(e entryRevision) bool { return t.hasNamesake(e.key) })
}

// hasNamesake reports whether the ID of an entry, or that of its service, is also registered in another letter case.
func (t *table) hasNamesake(k key) bool {
	if k.kind == serviceKind {
		return t.hasServiceNamesake(k.id)
	}
	c := t.checks[k.id]
	return c != nil && (len(t.checkNamesakes(k.id)) > 0 || t.hasServiceNamesake(c.row.ServiceID))
}

func (t *table) hasServiceNamesake(id string) bool {
	for other, s := range t.services {
		if other != id && strings.EqualFold(other, id) && !s.deleted {
			return true
		}
	}
	return false
}

// checkNamesakes returns the registered checks that have an ID in another letter case.
func (t *table) checkNamesakes(id string) (all []*check) {
	for _, other := range t.spellings[foldID(id)] {
		if other != id {
			all = append(all, t.check(other))
		}
	}
	return all
}

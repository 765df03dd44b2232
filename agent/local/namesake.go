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
		return hasOtherSpelling(t.services, k.id, t.service)
	}
	c := t.checks[k.id]
	return c != nil && (hasOtherSpelling(t.checks, k.id, t.check) || hasOtherSpelling(t.services, c.row.ServiceID, t.service))
}

// hasOtherSpelling reports whether entries has id in another letter case, for which registered does not return nil.
func hasOtherSpelling[E any](entries map[string]*E, id string, registered func(id string) *E) bool {
	for other := range entries {
		if other != id && strings.EqualFold(other, id) && registered(other) != nil {
			return true
		}
	}
	return false
}

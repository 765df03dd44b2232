package configentry

import (
	"slices"
	"strings"

	"lictor/catalog"
	"lictor/internal/state"
)

// This file has the secondary indexes of Entries. Their functions run in Apply and during a restore, and must accept any entry.

// mentionKeys indexes an entry by the services that it references. The primary key follows in the tree, so the prefix
// Key(service, kind) selects one kind.
func (e *Entry) mentionKeys() []string {
	keys := make([]string, len(e.Mentions))
	for i, m := range e.Mentions {
		keys[i] = state.Key(m)
	}
	return keys
}

// destinationKey indexes the service-defaults entries that define an external destination.
func (e *Entry) destinationKey() string {
	if e.Kind != ServiceDefaults {
		return ""
	}
	if c, err := e.Content(); err != nil || c.(*ServiceSettings).Destination == nil {
		return ""
	}
	return state.FoldKey(e.Name)
}

// sourceKeys indexes each intention with a local source as Key(source, action, lower-case destination). An L7 intention counts as
// Allow, because it can allow some requests.
func (e *Entry) sourceKeys() (keys []string) {
	destination := strings.ToLower(e.Name)
	for _, s := range e.outline().sources {
		if s.peer == "" {
			keys = append(keys, state.Key(s.name, actionOf(s.allows), destination))
		}
	}
	return keys
}

func actionOf(allow bool) string {
	if allow {
		return Allow
	}
	return Deny
}

// idKeys indexes an entry by the IDs of its intentions. Those that were not created through the legacy API have the ID "".
func (e *Entry) idKeys() (keys []string) {
	for _, s := range e.outline().sources {
		keys = append(keys, state.Key(s.id))
	}
	slices.Sort(keys)
	return slices.Compact(keys)
}

// destinationsOf watches and returns the lower-case destinations of the intentions with exactly this local source and action.
func destinationsOf(tx *state.Tx, source, action string) (names []string) {
	prefix := state.Key(source, action)
	for key := range Entries.Distinct(tx, "sources", prefix) {
		names = append(names, strings.TrimSuffix(key[len(prefix):], "\x00"))
	}
	return names
}

// ExternalDestinations watches and returns the sorted names of the service-defaults entries that have a Destination.
func ExternalDestinations(tx *state.Tx) (names []string) {
	for e := range Entries.Prefix(tx, "destinations", "") {
		names = append(names, e.Name)
	}
	return names
}

// ExternalDestination returns the element of ExternalDestinations for one name, or "".
func ExternalDestination(tx *state.Tx, name string) string {
	if e := Entries.First(tx, "destinations", state.FoldKey(name)); e != nil {
		return e.Name
	}
	return ""
}

// narrow is catalog.Narrow for entries of one kind.
func narrow(tx *state.Tx, n int, kind string) *state.Tx {
	return catalog.Narrow(tx, n, func(tx *state.Tx) { WatchKinds(tx, kind) })
}

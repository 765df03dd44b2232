package configentry

import (
	"maps"
	"slices"
	"strings"

	"lictor/internal/state"
)

// routingKinds can send the calls to a name elsewhere, so that it needs no instance of its own.
var routingKinds = []string{ServiceResolver, ServiceRouter, ServiceSplitter}

// RoutedNames watches and returns the sorted names that have a resolver, router or splitter, except "*", "consul" and external destinations.
func RoutedNames(tx *state.Tx) []string {
	WatchKinds(tx, routingKinds...)
	names := map[string]string{} // by lower-case name
	for _, kind := range routingKinds {
		for e := range Entries.Prefix(tx.Unwatched(), "id", state.Key(kind)) {
			if folded := strings.ToLower(e.Name); names[folded] == "" && isRoutable(folded) {
				names[folded] = e.Name
			}
		}
	}
	if len(names) > 0 {
		for _, name := range ExternalDestinations(tx) {
			delete(names, strings.ToLower(name))
		}
	}
	sorted := slices.Sorted(maps.Keys(names))
	for i, folded := range sorted {
		sorted[i] = names[folded]
	}
	return sorted
}

// RoutedName returns the element of RoutedNames for one name, or "".
func RoutedName(tx *state.Tx, name string) string {
	for _, kind := range routingKinds {
		if e := Find(tx, kind, name); e != nil && isRoutable(name) && ExternalDestination(tx, name) == "" {
			return e.Name
		}
	}
	return ""
}

// RoutedIndex returns the index at which RoutedNames may last have changed. It watches nothing.
func RoutedIndex(tx *state.Tx) uint64 {
	return max(KindsIndex(tx, routingKinds...), KindsIndex(tx, ServiceDefaults))
}

func isRoutable(name string) bool { return name != wildcard && !strings.EqualFold(name, "consul") }

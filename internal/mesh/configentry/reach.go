package configentry

import (
	"slices"
	"strings"

	"lictor/catalog"
	"lictor/internal/state"
)

// A Reach says to which destinations intentions allow any traffic from one source.
type Reach struct {
	Open       bool     // destinations are allowed unless they are exceptions, instead of the reverse
	Exceptions []string // sorted, in lower case
}

// Allows reports whether a destination is reachable.
func (r Reach) Allows(destination string) bool {
	_, exception := slices.BinarySearch(r.Exceptions, strings.ToLower(destination))
	return r.Open != exception
}

// ReachOf watches and returns the Reach of a local source. It reads only the index of intentions by source, and agrees with
// Lookup.DecidingSource.
func ReachOf(tx *state.Tx, source string, defaultAllow bool) Reach {
	allowed := map[string]bool{} // by the intentions that name the source
	for _, action := range []string{Allow, Deny} {
		for _, destination := range destinationsOf(tx, source, action) {
			allowed[destination] = action == Allow
		}
	}
	open, named := allowed[wildcard]
	if !named {
		open = defaultAllow
		for range Entries.Distinct(tx, "sources", state.Key(wildcard, actionOf(!defaultAllow), wildcard)) {
			open = !defaultAllow
		}
	}
	r := Reach{Open: open}
	for _, destination := range destinationsOf(tx, wildcard, actionOf(!open)) {
		if _, named := allowed[destination]; !named {
			r.Exceptions = append(r.Exceptions, destination)
		}
	}
	for destination, allow := range allowed {
		if allow != open {
			r.Exceptions = append(r.Exceptions, destination)
		}
	}
	slices.Sort(r.Exceptions)
	return r
}

// NamedSources lists the local sources that the intentions for a destination name, including the wildcard.
func (l *Lookup) NamedSources(destination string) (names []string) {
	for _, name := range []string{destination, wildcard} {
		if intentions := content[Intentions](&l.entries, ServiceIntentions, name); intentions != nil {
			for _, s := range intentions.Sources {
				if s.Peer == "" {
					names = append(names, s.Name)
				}
			}
		}
	}
	return names
}

// Dependents watches and returns the lower-case names of the services whose discovery chains may include a service, that service
// first, and the names of the ingress gateways that may route to one of them.
func Dependents(tx *state.Tx, service string) (services, gateways []string) {
	services, entries := (&entryView{tx: tx.Unwatched()}).affected(&Entry{Name: service})
	each := catalog.Narrow(tx, len(services), func(tx *state.Tx) { WatchKinds(tx, ServiceRouter, ServiceSplitter, ServiceResolver, IngressGateway) })
	for _, name := range services {
		Entries.First(each, "mentions", state.Key(name))
	}
	for _, e := range entries {
		gateways = append(gateways, e.Name)
	}
	gateways = append(gateways, gatewaysNaming(tx, IngressGateway, wildcard)...)
	slices.Sort(gateways)
	return services, slices.Compact(gateways)
}

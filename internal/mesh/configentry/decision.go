package configentry

import (
	"lictor/internal/acl"
	"lictor/internal/state"
)

// Names lists the entries of a kind, in order.
func (l *Lookup) Names(kind string) (names []string) {
	for e := range Entries.Prefix(l.entries.tx, "id", state.Key(kind)) {
		names = append(names, e.Name)
	}
	return names
}

// DecidingSource returns the source with the highest precedence among the intentions that match a connection, or nil.
// It also reports whether that intention names both services without a wildcard.
func (l *Lookup) DecidingSource(source, destination string) (match *Source, exact bool) {
	for _, name := range []string{destination, wildcard} {
		intentions := content[Intentions](&l.entries, ServiceIntentions, name)
		if intentions == nil {
			continue
		}
		for _, s := range intentions.Sources {
			switch {
			case s.Peer != "":
			case s.Name == source:
				return s, name != wildcard && source != wildcard
			case s.Name == wildcard:
				match = s
			}
		}
		if match != nil {
			break
		}
	}
	return match, false
}

// IntentionsTo lists the intentions that match a destination, in order of precedence.
func IntentionsTo(tx *state.Tx, destination string) ([]*Intention, error) {
	return matchDestination(tx, destination)
}

// Readable reports whether a token may read the intentions of the source or of the destination.
func (i *Intention) Readable(az acl.Authorizer) bool { return canRead(az, i) }

// Names lists the ingress and terminating gateways that have a config entry. It watches those entries and returns the
// index of their last change.
func (Gateways) Names(tx *state.Tx) ([]string, uint64) {
	l := NewLookup(tx.Unwatched())
	return lowerUnique(append(l.Names(IngressGateway), l.Names(TerminatingGateway)...)), WatchKinds(tx, IngressGateway, TerminatingGateway)
}

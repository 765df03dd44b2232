package configentry

import (
	"slices"

	"lictor/catalog"
	"lictor/internal/state"
)

// Version1Feature stands for version 1 of the commands: see CommandVersion.
const Version1Feature = "config-entries-v1"

// UsesVersion1 reports whether a stored entry depends on one of the differences between version 1 and version 0 of the
// commands: see CommandVersion.
func UsesVersion1(tx *state.Tx) bool {
	if d := content[ProxySettings](&entryView{tx: tx}, ProxyDefaults, globalName); d != nil && d.protocol(true) != d.protocol(false) {
		return true
	}
	for e := range Entries.All(tx) {
		switch e.Kind {
		case TerminatingGateway:
			if slices.ContainsFunc(e.virtualServices(1), func(service string) bool { return reservedByGateway(tx, service) }) {
				return true
			}
		case ServiceResolver:
			if (&entryView{tx: tx, version0: true}).checkConsistency(e) != nil && (&entryView{tx: tx}).checkConsistency(e) == nil {
				return true
			}
		}
	}
	return false
}

// reservedByGateway reports whether a service has a reserved virtual IP that none of its own entries accounts for.
func reservedByGateway(tx *state.Tx, service string) bool {
	v, _ := catalog.FindVirtualIP(tx, service)
	return v != nil && v.Reserved && !slices.ContainsFunc(reservingKinds, func(kind string) bool { return Find(tx, kind, service) != nil })
}

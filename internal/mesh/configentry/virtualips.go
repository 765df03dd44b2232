package configentry

import (
	"slices"

	"lictor/catalog"
	"lictor/internal/state"
)

// reservingKinds give the service of the entry's name a virtual IP, even if it has no instances.
var reservingKinds = []string{ServiceDefaults, ServiceRouter, ServiceSplitter, ServiceResolver, ServiceIntentions}

// virtualServices lists the services for which the entry reserves a virtual IP under a command version.
func (e *Entry) virtualServices(version int) []string {
	var names []string
	switch {
	case slices.Contains(reservingKinds, e.Kind):
		names = []string{e.Name}
	case e.Kind == TerminatingGateway && version >= 1:
		if c, err := e.Content(); err == nil {
			names = c.(*Terminating).mentions()
		}
	}
	return slices.DeleteFunc(names, func(name string) bool { return name == wildcard })
}

func reserveVirtualIPs(tx *state.Tx, e *Entry, version int) {
	for _, service := range e.virtualServices(version) {
		catalog.ReserveVirtualIP(tx, service)
	}
}

// releaseVirtualIPs releases the reservations of a replaced or deleted entry that no stored entry still needs.
func releaseVirtualIPs(tx *state.Tx, old *Entry, version int) {
	for _, service := range old.virtualServices(version) {
		named := slices.ContainsFunc(reservingKinds, func(kind string) bool { return Find(tx, kind, service) != nil })
		linked := version >= 1 && len(gatewaysNaming(tx, TerminatingGateway, service)) > 0
		if !named && !linked {
			catalog.ReleaseVirtualIP(tx, service)
		}
	}
}

package dnsserver

import (
	"slices"

	"github.com/miekg/dns"

	"lictor/catalog"
)

// preferLocality narrows healthy instances to the agent's zone, or else to its region, if at least LocalityMinInstances there can
// answer the query. Otherwise it returns all of them, so locality never causes an empty response.
func (t *resolution) preferLocality(healthy []*Instance) []*Instance {
	own := t.settings.Locality
	var scopes []func(catalog.Locality) bool
	if own.Zone != "" {
		scopes = append(scopes, func(l catalog.Locality) bool { return l == own })
	}
	if own.Region != "" {
		scopes = append(scopes, func(l catalog.Locality) bool { return l.Region == own.Region })
	}
	for _, contains := range scopes {
		near := slices.DeleteFunc(slices.Clone(healthy), func(i *Instance) bool { return !contains(i.locality()) || !t.canAnswer(i) })
		if len(near) >= max(t.settings.LocalityMinInstances, 1) {
			return near
		}
		t.reply.localityFallback = true
	}
	return healthy
}

// locality returns the service's locality, which defaults to its node's.
func (i *Instance) locality() catalog.Locality {
	for _, l := range []*catalog.Locality{i.Service.Locality, i.Node.Locality} {
		if l != nil && *l != (catalog.Locality{}) {
			return *l
		}
	}
	return catalog.Locality{}
}

// canAnswer reports whether an instance has a host name, or an IP address that suits the query type.
func (t *resolution) canAnswer(i *Instance) bool {
	e := t.instanceEndpoint(i)
	return e.host != "" || e.ip.IsValid() && (t.qtype == dns.TypeSRV || matchesType(t.qtype, e.ip))
}

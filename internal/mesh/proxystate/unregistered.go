package proxystate

import (
	"slices"
	"strings"

	"lictor/catalog"
	"lictor/internal/mesh/configentry"
	"lictor/internal/mesh/topology"
	"lictor/internal/mesh/xds/extension"
)

// unregisteredAuthorizers lists the optional authorizers that are missing from the allowed upstreams only because they have no instance.
// They count as down, which admits traffic. An intention must confirm the name, so that a misspelled one closes the service.
func (b *builder) unregisteredAuthorizers(allowed []string) (names []string) {
	for _, x := range b.Service.Proxy.EnvoyExtensions {
		name := extension.OptionalAuthorizer(x)
		if name == "" || name == "*" || b.listsUpstream(name) {
			continue
		}
		destinations := b.allowedUpstreams(topology.UpstreamsRequest{Destinations: true})
		known := slices.Concat(allowed, destinations, names, []string{b.Service.Proxy.DestinationServiceName})
		isKnown := slices.ContainsFunc(known, func(other string) bool { return strings.EqualFold(other, name) })
		if !isKnown && b.allowedByName(name) && b.readsAllInstances(name) {
			names = append(names, name)
		}
	}
	return names
}

// withoutUnregisteredAuthorizers removes the optional authorizers that are listed only for their resolver, router or splitter.
// unregisteredAuthorizers decides about those.
func (b *builder) withoutUnregisteredAuthorizers(allowed []string) []string {
	for _, x := range b.Service.Proxy.EnvoyExtensions {
		name := extension.OptionalAuthorizer(x)
		if i := slices.Index(allowed, name); i >= 0 && !slices.Contains(b.allowedUpstreams(topology.UpstreamsRequest{}), name) {
			allowed = slices.Concat(allowed[:i], allowed[i+1:])
		}
	}
	return allowed
}

// listsUpstream reports whether the registration has an upstream with a name. That may be in a peer or another datacenter, so the lack of
// local instances says nothing about it.
func (b *builder) listsUpstream(name string) bool {
	return slices.ContainsFunc(b.Service.Proxy.Upstreams, func(u catalog.Upstream) bool { return u.DestinationName == name && !u.CentrallyConfigured })
}

// allowedByName reports whether the intention that decides calls to a destination names it, and allows at least some requests.
func (b *builder) allowedByName(destination string) bool {
	source := b.Service.Proxy.DestinationServiceName
	match := configentry.Match{Names: catalog.ListOf(source), Source: true}
	for _, i := range query(b, configentry.MatchQuery, match, fromJSON[map[string][]*configentry.Intention]).optional()[source] {
		if i.DestinationName == destination {
			return i.Action == configentry.Allow ||
				slices.ContainsFunc(i.Permissions, func(p *configentry.Permission) bool { return p.Action == configentry.Allow })
		}
	}
	return false
}

// readsAllInstances reports whether ACLs hide no mesh instance of a service. A hidden service only appears to be unregistered.
func (b *builder) readsAllInstances(service string) bool {
	req := catalog.ServiceHealth{Service: service, Connect: true}
	return query(b, catalog.ServiceHealthQuery, req, func(l catalog.Listing[*catalog.Entry]) (bool, error) { return !l.Filtered, nil }).optional()
}

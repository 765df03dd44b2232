package topology

import (
	"encoding/json"
	"slices"
	"strings"

	"lictor/catalog"
	"lictor/catalog/summary"
	"lictor/internal/acl"
	"lictor/internal/mesh/configentry"
	"lictor/internal/state"
)

// decide applies intentions to a connection. The edge source is empty if they deny all of its traffic.
func (s Service) decide(config *configentry.Lookup, from, to string) (d Decision, source string) {
	d, source = Decision{DefaultAllow: s.DefaultAllow, Allowed: s.DefaultAllow}, FromDefaultAllow
	if match, exact := config.DecidingSource(from, to); match != nil {
		d.Allowed, d.HasPermissions, d.HasExact = match.Action == configentry.Allow, len(match.Permissions) > 0, exact
		d.ExternalSource = match.LegacyMeta[summary.ExternalSourceKey]
		if source = FromWildcardIntention; exact {
			source = FromSpecificIntention
		}
	}
	if !d.Allowed && !d.HasPermissions {
		return d, ""
	}
	return d, source
}

// Upstreams serves UpstreamsQuery.
func (s Service) Upstreams(tx *state.Tx, az acl.Authorizer, q *UpstreamsRequest) (result acl.Listing[string], index uint64, err error) {
	if err := acl.Require(az, acl.Service, q.Service, acl.Read); err != nil {
		return result, 0, err
	}
	reach := configentry.ReachOf(tx, q.Service, s.withCurrentDefault(tx).DefaultAllow)
	var names []string
	if q.Destinations {
		names, index = allowedDestinations(tx, reach), configentry.KindsIndex(tx, configentry.ServiceDefaults)
	} else {
		names, index = allowedServices(tx, reach), catalog.InstancesIndex(tx)
		if q.Routed {
			names, index = appendRouted(tx, names, reach), max(index, configentry.RoutedIndex(tx))
		}
		tx = catalog.NarrowVisibility(tx, az, len(names))
	}
	for _, name := range names {
		switch {
		case strings.EqualFold(name, q.Service):
		case az.Allow(acl.Service, name, acl.Read) && (q.Destinations || !catalog.OnlyOnHiddenNodes(tx, az, name)):
			result.Rows = append(result.Rows, name)
		default:
			result.Filtered = true
		}
	}
	return result, max(index, configentry.KindsIndex(tx, configentry.ServiceIntentions)), nil
}

// isShort reports whether the allowed names are few enough to look up and watch one by one. Otherwise all names are read.
func isShort(reach configentry.Reach) bool {
	return !reach.Open && len(reach.Exceptions) <= catalog.MaxWatchedNames
}

// allowedServices lists the reachable plain services, followed by the reachable services that have only sidecar proxies.
func allowedServices(tx *state.Tx, reach configentry.Reach) []string {
	var plain, proxied []string
	if isShort(reach) {
		for _, allowed := range reach.Exceptions {
			if name := catalog.ServiceName(tx, allowed); name != "" {
				plain = append(plain, name)
			} else if name := catalog.MeshServiceName(tx, allowed); name != "" {
				proxied = append(proxied, name)
			}
		}
		return append(plain, proxied...)
	}
	plain, _ = catalog.ServiceNames(tx)
	listed := make(map[string]bool, len(plain))
	for _, name := range plain {
		listed[strings.ToLower(name)] = true
	}
	proxied, _ = catalog.MeshServiceNames(tx)
	proxied = slices.DeleteFunc(proxied, func(name string) bool { return listed[strings.ToLower(name)] })
	return slices.DeleteFunc(append(plain, proxied...), func(name string) bool { return !reach.Allows(name) })
}

// appendRouted adds the reachable names that have no instance, but a resolver, router or splitter that may lead to another service.
func appendRouted(tx *state.Tx, names []string, reach configentry.Reach) []string {
	var routed []string
	if isShort(reach) {
		for _, allowed := range reach.Exceptions {
			if name := configentry.RoutedName(tx, allowed); name != "" {
				routed = append(routed, name)
			}
		}
	} else {
		routed = configentry.RoutedNames(tx)
	}
	if len(routed) == 0 {
		return names
	}
	listed := make(map[string]bool, len(names))
	for _, name := range names {
		listed[strings.ToLower(name)] = true
	}
	return append(names, slices.DeleteFunc(routed, func(name string) bool { return listed[strings.ToLower(name)] || !reach.Allows(name) })...)
}

// allowedDestinations lists the reachable external destinations.
func allowedDestinations(tx *state.Tx, reach configentry.Reach) (names []string) {
	if !isShort(reach) {
		return slices.DeleteFunc(configentry.ExternalDestinations(tx), func(name string) bool { return !reach.Allows(name) })
	}
	for _, allowed := range reach.Exceptions {
		if name := configentry.ExternalDestination(tx, allowed); name != "" {
			names = append(names, name)
		}
	}
	return names
}

// GatewayIntentions serves GatewayIntentionsQuery: the intentions whose destination is behind the gateway. Those for the
// destination "*" are listed once.
func (Service) GatewayIntentions(tx *state.Tx, az acl.Authorizer, q *summary.GatewayRequest) (result configentry.Document, index uint64, err error) {
	if err := acl.Require(az, acl.Service, q.Gateway, acl.Read); err != nil {
		return result, 0, err
	}
	links, index := configentry.Gateways{}.ServicesOf(tx, q.Gateway)
	type pair struct{ peer, source, destination string }
	intentions, seen := []*configentry.Intention{}, map[pair]bool{}
	visibility := catalog.NarrowVisibility(tx, az, len(links))
	entries := catalog.Narrow(tx, len(links), func(tx *state.Tx) { configentry.WatchKinds(tx, configentry.ServiceIntentions) })
	for _, link := range links {
		if link.FromWildcard && !link.Readable(visibility, az) {
			result.Filtered = true
			continue
		}
		matches, err := configentry.IntentionsTo(entries, link.Service.Name)
		if err != nil {
			return result, 0, err
		}
		for _, i := range matches {
			switch key := (pair{i.SourcePeer, i.SourceName, i.DestinationName}); {
			case seen[key]:
			case i.Readable(az):
				intentions, seen[key] = append(intentions, i), true
			default:
				result.Filtered = true
			}
		}
	}
	text, err := json.Marshal(intentions)
	result.Text = string(text)
	return result, max(index, configentry.KindsIndex(tx, configentry.ServiceIntentions)), err
}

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
	candidates := serviceNames
	if q.Destinations {
		candidates = destinationNames
	}
	names, index := candidates(tx)
	config := configentry.NewLookup(tx.Unwatched())
	for _, name := range names {
		switch _, source := s.decide(config, q.Service, name); {
		case source == "" || strings.EqualFold(name, q.Service):
		case az.Allow(acl.Service, name, acl.Read) && (q.Destinations || !catalog.OnlyOnHiddenNodes(tx, az, name)):
			result.Rows = append(result.Rows, name)
		default:
			result.Filtered = true
		}
	}
	return result, max(index, configentry.WatchKinds(tx, configentry.ServiceIntentions)), nil
}

// serviceNames lists the plain services, followed by the services that have only sidecar proxies.
func serviceNames(tx *state.Tx) ([]string, uint64) {
	names, index := catalog.ServiceNames(tx)
	listed := make(map[string]bool, len(names))
	for _, name := range names {
		listed[strings.ToLower(name)] = true
	}
	proxied, _ := catalog.MeshServiceNames(tx)
	return append(names, slices.DeleteFunc(proxied, func(name string) bool { return listed[strings.ToLower(name)] })...), index
}

func destinationNames(tx *state.Tx) ([]string, uint64) {
	config := configentry.NewLookup(tx.Unwatched())
	return slices.DeleteFunc(config.Names(configentry.ServiceDefaults), func(name string) bool {
		defaults := config.ServiceDefaults(name)
		return defaults == nil || defaults.Destination == nil
	}), configentry.WatchKinds(tx, configentry.ServiceDefaults)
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
	for _, link := range links {
		if link.FromWildcard && !link.Readable(tx, az) {
			result.Filtered = true
			continue
		}
		matches, err := configentry.IntentionsTo(tx.Unwatched(), link.Service.Name)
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
	return result, max(index, configentry.WatchKinds(tx, configentry.ServiceIntentions)), err
}

package topology

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"lictor/catalog"
	"lictor/catalog/summary"
	"lictor/internal/acl"
	"lictor/internal/mesh/configentry"
	"lictor/internal/mesh/discoverychain"
	"lictor/internal/state"
)

// sources maps a service name to the source of its edge.
type sources map[string]string

// A graph finds the edges of one service. It watches what it reads and tracks the index for blocking queries.
type graph struct {
	Service
	tx       *state.Tx
	az       acl.Authorizer
	config   *configentry.Lookup
	name     string
	index    uint64
	filtered bool
}

func newGraph(s Service, tx *state.Tx, az acl.Authorizer, service string) *graph {
	index := configentry.KindsIndex(tx, configentry.ProxyDefaults, configentry.ServiceDefaults, configentry.ServiceIntentions,
		configentry.ServiceRouter, configentry.ServiceSplitter, configentry.ServiceResolver, configentry.IngressGateway)
	return &graph{Service: s, tx: tx, az: az, config: configentry.NewLookup(tx), name: service,
		index: max(index, catalog.Changed(tx.Unwatched()))}
}

// upstreams also reports whether the service has sidecar proxies that are all transparent.
func (g *graph) upstreams() (found sources, allTransparent bool) {
	found = sources{}
	var native, transparent, direct bool
	for i := range catalog.MeshInstancesOf(g.tx, g.name) {
		switch {
		case !g.nodeReadable(i):
			continue
		case i.Kind != catalog.ConnectProxy:
			native = true
		case g.isTransparent(i):
			transparent = true
		default:
			direct = true
		}
		for _, name := range g.registeredUpstreams(i) {
			found[name] = g.upstreamSource(name)
		}
	}
	if native || transparent {
		g.addByIntention(found)
	}
	return found, transparent && !direct
}

// nodeReadable reports whether the token may read an instance's node. If not, the instance adds nothing to the graph.
func (g *graph) nodeReadable(i *catalog.Instance) bool {
	readable := g.az.Allow(acl.Node, i.Node, acl.Read)
	g.filtered = g.filtered || !readable
	return readable
}

// addByIntention adds the upstreams that only an intention and the catalog name, unless the token cannot see them in the catalog.
func (g *graph) addByIntention(found sources) {
	names := allowedServices(g.tx, configentry.ReachOf(g.tx, g.name, g.DefaultAllow))
	visibility := catalog.NarrowVisibility(g.tx, g.az, len(names))
	for _, name := range names {
		switch {
		case found[name] != "":
		case catalog.OnlyOnHiddenNodes(visibility, g.az, name):
			g.filtered = true
		default:
			_, found[name] = g.decide(g.config, g.name, name)
		}
	}
}

// ingressUpstreams also returns the protocol that all listeners share, "tcp" if they differ, or "" if there are none.
func (g *graph) ingressUpstreams() (found sources, protocol string) {
	found = sources{}
	links := g.ingressLinks(g.name)
	visibility := catalog.NarrowVisibility(g.tx, g.az, len(links))
	for _, link := range links {
		if link.FromWildcard && catalog.OnlyOnHiddenNodes(visibility, g.az, link.Service.Name) {
			g.filtered = true
			continue
		}
		found[link.Service.Name] = g.upstreamSource(link.Service.Name)
		if protocol = cmp.Or(protocol, link.Protocol); protocol != link.Protocol {
			protocol = "tcp"
		}
	}
	return found, protocol
}

func (g *graph) ingressLinks(gateway string) []*catalog.GatewayService {
	links, index := configentry.Gateways{}.ServicesOf(g.tx, gateway)
	g.index = max(g.index, index)
	return slices.DeleteFunc(links, func(link *catalog.GatewayService) bool { return link.GatewayKind != catalog.IngressGateway })
}

func (g *graph) downstreams() sources {
	dependents, gateways := configentry.Dependents(g.tx, g.name)
	routed := g.routedHere(dependents)
	reaches := func(upstream string) bool { return routed[strings.ToLower(upstream)] }
	candidates := g.possibleDownstreams(routed)
	tx, found := catalog.NarrowInstances(g.tx, len(candidates)), sources{}
	for _, candidate := range candidates {
		for i := range catalog.MeshInstancesOf(tx, candidate) {
			switch name := i.Destination(); {
			case slices.ContainsFunc(g.registeredUpstreams(i), reaches):
				if g.nodeReadable(i) {
					found[name] = FromRegistration
				}
			case found[name] == "" && (i.Connect.Native || g.isTransparent(i)):
				if _, source := g.decide(g.config, name, g.name); source != "" && g.registered(tx, name) && g.nodeReadable(i) {
					found[name] = source
				}
			}
		}
	}
	for _, gateway := range gateways {
		if slices.ContainsFunc(g.ingressLinks(gateway), func(link *catalog.GatewayService) bool { return reaches(link.Service.Name) }) {
			found[gateway] = FromRegistration
		}
	}
	return found
}

// possibleDownstreams lists in lower case the services that register a routed upstream, or that intentions may allow to connect.
func (g *graph) possibleDownstreams(routed map[string]bool) (names []string) {
	if _, source := g.decide(g.config, "*", g.name); source != "" || len(routed) > catalog.MaxWatchedNames {
		names = catalog.MeshDestinations(g.tx)
	} else {
		names = g.config.NamedSources(g.name)
		for upstream := range routed {
			names = append(names, catalog.RegisteredDownstreams(g.tx, upstream)...)
		}
	}
	for i, name := range names {
		names[i] = strings.ToLower(name)
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// registered reports whether a service has an instance, not only a proxy, on a node that the token may read.
func (g *graph) registered(tx *state.Tx, service string) bool {
	for i := range catalog.InstancesOf(tx, service) {
		if g.nodeReadable(i) {
			return true
		}
	}
	return false
}

// registeredUpstreams lists the services of this datacenter that a proxy names as upstreams.
func (g *graph) registeredUpstreams(proxy *catalog.Instance) (names []string) {
	for _, u := range proxy.Proxy.Upstreams {
		local := u.DestinationPeer == "" && cmp.Or(u.Datacenter, g.Datacenter) == g.Datacenter
		if local && u.DestinationType != "prepared_query" && u.DestinationName != "*" {
			names = append(names, u.DestinationName)
		}
	}
	return names
}

// isTransparent takes the mode from the registration, then service-defaults, then proxy-defaults.
func (g *graph) isTransparent(proxy *catalog.Instance) bool {
	mode := proxy.Proxy.Mode
	if defaults := g.config.ServiceDefaults(proxy.Destination()); defaults != nil {
		mode = cmp.Or(mode, defaults.Mode)
	}
	if defaults := g.config.ProxyDefaults(); defaults != nil {
		mode = cmp.Or(mode, defaults.Mode)
	}
	return mode == "transparent"
}

func (g *graph) hasRoutingConfig(service string) bool {
	return g.config.Has(configentry.ServiceRouter, service) || g.config.Has(configentry.ServiceSplitter, service) ||
		g.config.Has(configentry.ServiceResolver, service)
}

func (g *graph) upstreamSource(upstream string) string {
	if !g.hasRoutingConfig(upstream) {
		return FromRegistration
	}
	tx := g.tx.Unwatched() // edges watches the upstream's instances
	if p, _ := catalog.PresenceOf(tx, upstream); (!p.Registered && !p.Mesh) || catalog.OnlyOnHiddenNodes(tx, g.az, upstream) {
		return FromRoutingConfig
	}
	return FromRegistration
}

// routedHere returns the dependents that are the graph's service, or have it as a discovery chain target.
func (g *graph) routedHere(dependents []string) map[string]bool {
	const lookupsPerChain = 8
	tx := catalog.Narrow(g.tx, lookupsPerChain*len(dependents), func(tx *state.Tx) { configentry.WatchKinds(tx, discoverychain.Kinds()...) })
	routed := map[string]bool{}
	for _, name := range dependents {
		if strings.EqualFold(name, g.name) || g.chainReaches(tx, name) {
			routed[name] = true
		}
	}
	return routed
}

func (g *graph) chainReaches(tx *state.Tx, upstream string) bool {
	// Each chain needs its own Lookup, because the entries read count against the size limit.
	chain, err := discoverychain.Compile(configentry.NewLookup(tx), discoverychain.Request{Service: upstream, Datacenter: g.Datacenter}, "")
	if err != nil {
		return false // such a chain carries no traffic, and must not break the topology of other services
	}
	for _, target := range chain.Targets {
		if strings.EqualFold(target.Service, g.name) && target.Peer == "" && target.Datacenter == g.Datacenter {
			return true
		}
	}
	return false
}

// edges loads the readable instances of each service, in order of name.
func (g *graph) edges(found sources) (edges []Edge) {
	for _, name := range slices.Sorted(maps.Keys(found)) {
		if strings.EqualFold(name, g.name) {
			continue
		}
		instances, instancesIndex := catalog.ServiceEntries(g.tx, name)
		proxies, proxiesIndex := catalog.ProxyEntries(g.tx, name)
		g.index = max(g.index, instancesIndex, proxiesIndex)
		if !g.az.Allow(acl.Service, name, acl.Read) {
			g.filtered = g.filtered || len(instances)+len(proxies) > 0 || found[name] == FromRoutingConfig
			continue
		}
		entries, filtered := summary.Readable(g.az, append(instances, proxies...))
		g.filtered = g.filtered || filtered
		edges = append(edges, Edge{Service: name, Source: found[name], Entries: entries})
	}
	return edges
}

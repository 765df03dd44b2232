package resources

import (
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"maps"
	"slices"
	"strconv"
	"strings"

	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	listenerv3 "github.com/envoyproxy/go-control-plane/envoy/config/listener/v3"
	routev3 "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"
	httpinspectorv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/listener/http_inspector/v3"
	typev3 "github.com/envoyproxy/go-control-plane/envoy/type/v3"

	"lictor/internal/mesh/proxystate"
)

// destinationSNIs returns the cluster name and SNI by which sidecars and terminating gateways identify each address of a
// service-defaults Destination. Of addresses with one label, such as a.b.test and a-b.test, the first keeps the name that
// earlier releases and Consul use for it, and the others add a hash of the address.
func (g *generator) destinationSNIs(service string, addresses []string) (names []string) {
	owners, dashes := map[string]string{}, strings.NewReplacer(".", "-", ":", "-")
	for _, address := range addresses {
		label, host := dashes.Replace(address), strings.ToLower(address)
		key := strings.ToLower(label) // server names are case-insensitive
		owners[key] = cmp.Or(owners[key], host)
		if owners[key] != host {
			hash := sha256.Sum256([]byte(host))
			label += "-" + hex.EncodeToString(hash[:4])
		}
		names = append(names, "destination."+label+"."+service+".default."+g.snap.Datacenter+".internal."+g.snap.Roots.TrustDomain)
	}
	return names
}

func (g *generator) addDestinationClusters() {
	for _, d := range g.snap.Destinations {
		before := g.set
		for _, name := range g.destinationSNIs(d.Name, d.Defaults.Destination.Addresses) {
			c := g.serviceCluster(name, defaultConnectTimeout, upstreamConfig{Protocol: d.Defaults.Protocol})
			c.TransportSocket = g.upstreamTLS(c.Name, g.spiffeIDs(g.snap.Datacenter, d.Name))
			g.addTargetCluster(c, proxystate.Target{Instances: d.Gateways}, false)
		}
		g.offerOutbound(before, d.Name)
	}
}

// addDestinationChains matches destinations on the outbound listener. Listener filters that wait for client data run only
// on the ports that need them, because they stall protocols in which the server speaks first.
func (g *generator) addDestinationChains(l *listenerv3.Listener) {
	byPort := map[int][]proxystate.Destination{}
	for _, d := range g.snap.Destinations {
		byPort[d.Defaults.Destination.Port] = append(byPort[d.Defaults.Destination.Port], d)
	}
	var tlsPorts, httpPorts []int
	for _, port := range slices.Sorted(maps.Keys(byPort)) {
		for _, chain := range g.destinationChains(port, byPort[port]) {
			match := chain.FilterChainMatch
			match.DestinationPort = positiveUint32(port)
			if len(match.ServerNames) > 0 {
				tlsPorts = append(tlsPorts, port)
			} else if len(match.ApplicationProtocols) > 0 {
				httpPorts = append(httpPorts, port)
			}
			l.FilterChains = append(l.FilterChains, chain)
		}
	}
	inspectPorts(l, tlsInspector(), slices.Compact(tlsPorts))
	inspectPorts(l, listenerFilter("envoy.filters.listener.http_inspector", &httpinspectorv3.HttpInspector{}), httpPorts)
}

// destinationChains returns the filter chains of one port. IP addresses match directly; hostnames match the SNI or, for
// HTTP, the Host header. Envoy matches the port first and does not backtrack, so the upstreams' chains are repeated.
func (g *generator) destinationChains(port int, destinations []proxystate.Destination) (chains []*listenerv3.FilterChain) {
	seen := map[string]bool{}
	var hosts []*routev3.VirtualHost
	for _, d := range destinations {
		clusters := g.destinationSNIs(d.Name, d.Defaults.Destination.Addresses)
		for i, address := range d.Defaults.Destination.Addresses {
			cluster, ip := clusters[i], hostRange(address)
			address = cmp.Or(ip.GetAddressPrefix(), strings.ToLower(address))
			if seen[address] || g.redirected[address] {
				g.warnf("ignoring address %q of destination %q: another upstream uses it", address, d.Name)
				continue
			}
			seen[address] = true
			filter := g.tcpProxy("upstream.destination."+qualifiedName(d.Name, g.snap.Datacenter), cluster)
			switch {
			case ip != nil:
				chains = append(chains, filterChain(&listenerv3.FilterChainMatch{PrefixRanges: []*corev3.CidrRange{ip}}, filter))
			case isHTTP(d.Defaults.Protocol):
				domains := []string{address, address + ":" + strconv.Itoa(port)}
				hosts = append(hosts, &routev3.VirtualHost{Name: cluster, Domains: domains, Routes: []*routev3.Route{routeTo(cluster)}})
			default:
				chains = append(chains, filterChain(&listenerv3.FilterChainMatch{ServerNames: []string{address}}, filter))
			}
		}
	}
	if len(hosts) > 0 {
		chains = append(chains, g.httpDestinationChain(port, hosts))
	}
	for _, chain := range g.redirects {
		chains = append(chains, filterChain(&listenerv3.FilterChainMatch{PrefixRanges: chain.FilterChainMatch.PrefixRanges}, chain.Filters...))
	}
	return chains
}

func (g *generator) httpDestinationChain(port int, hosts []*routev3.VirtualHost) *listenerv3.FilterChain {
	if !g.snap.Mesh.TransparentProxy.MeshDestinationsOnly {
		hosts = append(hosts, wildcardHost(originalDestination, routeTo(originalDestination)))
	}
	name := "destination." + strconv.Itoa(port)
	g.addRoutes(name, hosts...)
	m := g.httpManager("upstream."+name, "http")
	g.useRDS(m, name)
	return filterChain(&listenerv3.FilterChainMatch{
		TransportProtocol: "raw_buffer", ApplicationProtocols: []string{"http/1.0", "http/1.1", "h2c"},
	}, managerFilter(m))
}

// inspectPorts adds a listener filter that runs only for the given destination ports.
func inspectPorts(l *listenerv3.Listener, filter *listenerv3.ListenerFilter, ports []int) {
	type predicate = listenerv3.ListenerFilterChainMatchPredicate
	var rules []*predicate
	for _, port := range ports {
		rules = append(rules, &predicate{Rule: &listenerv3.ListenerFilterChainMatchPredicate_DestinationPortRange{
			DestinationPortRange: &typev3.Int32Range{Start: int32(port), End: int32(port) + 1},
		}})
	}
	if len(rules) == 0 {
		return
	}
	enabled := rules[0]
	if len(rules) > 1 {
		enabled = &predicate{Rule: &listenerv3.ListenerFilterChainMatchPredicate_OrMatch{
			OrMatch: &listenerv3.ListenerFilterChainMatchPredicate_MatchSet{Rules: rules},
		}}
	}
	filter.FilterDisabled = &predicate{Rule: &listenerv3.ListenerFilterChainMatchPredicate_NotMatch{NotMatch: enabled}}
	l.ListenerFilters = append(l.ListenerFilters, filter)
}

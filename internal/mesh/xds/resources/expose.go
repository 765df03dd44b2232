package resources

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"

	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	listenerv3 "github.com/envoyproxy/go-control-plane/envoy/config/listener/v3"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"lictor/catalog"
	"lictor/internal/mesh/configentry"
)

// addExposedPaths adds the listeners that serve single HTTP paths without mutual TLS. Those of health checks accept only
// connections from the proxy's node.
func (g *generator) addExposedPaths() {
	add := func(path catalog.ExposePath, match *listenerv3.FilterChainMatch) {
		g.addPart(fmt.Sprintf("exposed path %q", path.Path), func() error { g.addExposedPath(path, match); return nil })
	}
	for _, path := range g.snap.Service.Proxy.Expose.Paths {
		add(path, nil)
	}
	sources := []*corev3.CidrRange{{AddressPrefix: loopbackAddress, PrefixLen: wrapperspb.UInt32(8)}}
	if !g.snap.NoIPv6 { // Envoy rejects an address of a family that its kernel lacks
		sources = append(sources, hostRange("::1"))
	}
	if node := hostRange(g.snap.NodeAddress); node != nil && node.AddressPrefix != "::1" {
		sources = append(sources, node)
	}
	// A connection to a local address has that address as its source. An address that the proxy does not bind may be a shared NAT's.
	if own := g.snap.Service.Address; own == g.inboundAddress() {
		r := hostRange(own)
		if r != nil && !slices.ContainsFunc(sources, func(s *corev3.CidrRange) bool { return s.AddressPrefix == r.AddressPrefix }) {
			sources = append(sources, r)
		}
	}
	for _, path := range g.snap.ExposedChecks {
		add(path, &listenerv3.FilterChainMatch{SourcePrefixRanges: sources})
	}
}

func (g *generator) addExposedPath(path catalog.ExposePath, match *listenerv3.FilterChainMatch) {
	cluster, protocol := localAppCluster, strings.ToLower(path.Protocol)
	port := cmp.Or(path.LocalPathPort, g.snap.Service.Proxy.LocalServicePort)
	// The application's cluster speaks HTTP/2 only if the service does.
	if port != g.snap.Service.Proxy.LocalServicePort || isHTTP2(protocol) && !isHTTP2(g.config.Protocol) {
		version := "http"
		if isHTTP2(protocol) {
			version = "http2"
		}
		cluster = g.clusterNames.distinct("exposed_cluster_"+strconv.Itoa(port), version)
		c := g.localCluster(cluster, g.localAddress(port))
		if isHTTP2(protocol) {
			useHTTP2(c)
		}
		g.set.Clusters = append(g.set.Clusters, c)
	}
	label := strings.Map(alphanumeric, path.Path)
	name := fmt.Sprintf("exposed_path_filter_%s_%d", label, path.ListenerPort)
	route := routeTo(cluster)
	route.Match = routeMatch(&configentry.HTTPMatch{PathExact: cmp.Or(path.Path, "/")})
	m := g.httpManager(name, protocol)
	useRoutes(m, name, name, route)
	l := g.listener("exposed_path_"+label, g.inboundAddress(), path.ListenerPort, corev3.TrafficDirection_INBOUND)
	l.FilterChains = []*listenerv3.FilterChain{filterChain(match, managerFilter(m))}
	g.set.Listeners = append(g.set.Listeners, l)
}

func alphanumeric(r rune) rune {
	if 'a' <= r && r <= 'z' || 'A' <= r && r <= 'Z' || '0' <= r && r <= '9' {
		return r
	}
	return -1
}

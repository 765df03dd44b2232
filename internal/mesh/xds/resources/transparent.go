package resources

import (
	"cmp"
	"maps"
	"slices"
	"time"

	clusterv3 "github.com/envoyproxy/go-control-plane/envoy/config/cluster/v3"
	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	listenerv3 "github.com/envoyproxy/go-control-plane/envoy/config/listener/v3"

	"lictor/internal/mesh/configentry"
	"lictor/internal/mesh/proxystate"
)

const (
	defaultOutboundPort = 15001
	originalDestination = "original-destination"
)

func (g *generator) isTransparent() bool { return g.snap.Service.Proxy.Mode == "transparent" }

// redirect sends connections for the addresses to a filter. The first use of an address wins, because Envoy rejects a
// listener with overlapping filter chains.
func (g *generator) redirect(addresses []string, filter *listenerv3.Filter) {
	if g.redirected == nil {
		g.redirected = map[string]bool{}
	}
	match := &listenerv3.FilterChainMatch{}
	for _, address := range addresses {
		if r := hostRange(address); r != nil && !g.redirected[r.AddressPrefix] {
			g.redirected[r.AddressPrefix] = true
			match.PrefixRanges = append(match.PrefixRanges, r)
		}
	}
	if len(match.PrefixRanges) > 0 {
		g.redirects = append(g.redirects, filterChain(match, filter))
	}
}

// addOutboundListener adds the listener that receives a transparent proxy's redirected connections.
func (g *generator) addOutboundListener() {
	for _, u := range g.snap.Upstreams {
		if u.Chain != nil && u.DestinationPeer == "" {
			g.addPassthrough(u)
		}
	}
	port := cmp.Or(configentry.OrZero(g.snap.Service.Proxy.TransparentProxy).OutboundListenerPort, defaultOutboundPort)
	l := g.listener("outbound_listener", loopbackAddress, port, corev3.TrafficDirection_OUTBOUND)
	if g.isIPv6() && g.require(sinceAdditionalAddresses, "the outbound listener on ::1") { // virtual IPs are IPv4 on IPv6 nodes too
		l.AdditionalAddresses = []*listenerv3.AdditionalAddress{{Address: socketAddress("::1", port)}}
	}
	l.ListenerFilters, l.FilterChains = []*listenerv3.ListenerFilter{originalDstFilter()}, slices.Clone(g.redirects)
	g.addDestinationChains(l)
	if !g.snap.Mesh.TransparentProxy.MeshDestinationsOnly {
		g.set.Clusters = append(g.set.Clusters, originalDstCluster(originalDestination, defaultConnectTimeout))
		l.DefaultFilterChain = filterChain(nil, g.tcpProxy("upstream."+originalDestination, originalDestination))
	}
	if len(l.FilterChains) > 0 || l.DefaultFilterChain != nil { // Envoy rejects a listener without any
		g.set.Listeners = append(g.set.Listeners, l)
	}
}

// addPassthrough lets the application dial individual instances that have DialedDirectly, over mutual TLS.
func (g *generator) addPassthrough(u *proxystate.Upstream) {
	for _, id := range slices.Sorted(maps.Keys(u.Targets)) {
		target, addresses := u.Chain.Targets[id], u.Targets[id].Passthrough
		if len(addresses) == 0 || target.Peer != "" {
			continue
		}
		c := originalDstCluster(g.clusterNames.distinct("passthrough~"+target.Name, target.Service), time.Duration(target.ConnectTimeout))
		c.TransportSocket = g.upstreamTLS(target.SNI, g.spiffeIDs(target.Datacenter, target.Service))
		config, _ := configentry.DecodeUpstreamConfig(u.Config) // addUpstream reports mistyped keys
		raiseLimits(c, configentry.OrZero(configentry.OrZero(config.Limits).MaxConnections))
		g.set.Clusters = append(g.set.Clusters, c)
		g.redirect(addresses, g.tcpProxy("upstream."+qualifiedName(target.Service, target.Datacenter), c.Name))
	}
}

func originalDstCluster(name string, timeout time.Duration) *clusterv3.Cluster {
	c := newCluster(name, clusterv3.Cluster_ORIGINAL_DST, timeout)
	c.LbPolicy = clusterv3.Cluster_CLUSTER_PROVIDED
	return c
}

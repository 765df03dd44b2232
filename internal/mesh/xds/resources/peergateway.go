package resources

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	clusterv3 "github.com/envoyproxy/go-control-plane/envoy/config/cluster/v3"
	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	endpointv3 "github.com/envoyproxy/go-control-plane/envoy/config/endpoint/v3"
	listenerv3 "github.com/envoyproxy/go-control-plane/envoy/config/listener/v3"
	hcmv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/network/http_connection_manager/v3"

	"lictor/catalog"
	"lictor/internal/mesh/configentry"
	"lictor/internal/mesh/proxystate"
	"lictor/internal/mesh/xds/authz"
	"lictor/internal/peering"
)

// addExports adds the clusters and routes of the services that peers call, and returns their filter chains.
func (g meshGateway) addExports() (chains []*listenerv3.FilterChain) {
	before, withHTTP := len(g.set.Clusters), g.servesHTTPExports()
	for _, s := range g.snap.MeshGateway.Peering.Exports {
		if !s.WithoutTLS && !withHTTP {
			continue
		}
		var added []*listenerv3.FilterChain
		add := func() error {
			g.addChain(g.withMatchableTargets(s.Upstream), upstreamConfig{Limits: g.snap.MeshGateway.Limits})
			if g.endpointsOnly {
				return nil
			}
			for _, peer := range s.Peers {
				added = append(added, g.exportChain(s, peer))
			}
			return checkAll(g.generator, added)
		}
		if g.addPart(fmt.Sprintf("exported service %q", s.DestinationName), add) {
			chains = append(chains, added...)
		}
	}
	// The last chain passes any connection to the cluster that its SNI names. These clusters would add the gateway's certificate.
	var names []string
	for _, c := range g.set.Clusters[before:] {
		if (c.TransportSocket != nil || c.GetClusterType() != nil) && !strings.Contains(c.Name, "*") {
			names = append(names, c.Name)
		}
	}
	if slices.Sort(names); len(names) > 0 {
		chains = append(chains, filterChain(matchSNI(nameSet{}.claim(names)...), g.closedFilters()...))
	}
	return chains
}

// servesHTTPExports reports whether the gateway has a certificate for them. While the CA cannot sign, an Envoy that has the cluster of
// an HTTP export keeps its secret. Any other would wait 15 s for the secret, and delay all its updates meanwhile.
func (g meshGateway) servesHTTPExports() bool {
	if g.endpointsOnly || g.snap.Leaf == nil || g.snap.Leaf.CertPEM != "" {
		return true
	}
	if g.envoy >= sinceMeshSecrets && g.hasCluster != nil && slices.ContainsFunc(g.snap.MeshGateway.Peering.Exports, g.hasTLSCluster) {
		g.warnf("the CA has not signed the gateway's certificate: HTTP services are exported to peers until Envoy's current one expires")
		return true
	}
	g.warnf("HTTP services are not exported to peers until the CA signs the gateway's certificate")
	return false
}

func (g meshGateway) hasTLSCluster(s proxystate.ExportedService) bool {
	for _, target := range s.Chain.Targets {
		if !s.WithoutTLS && g.hasCluster(target.Name) {
			return true
		}
	}
	return false
}

// withMatchableTargets removes the endpoints of an HTTP chain's targets whose clusters addExports cannot close, because Envoy rejects a
// "*" inside a server name. A failover's clusters are named after its first target.
func (g meshGateway) withMatchableTargets(u *proxystate.Upstream) *proxystate.Upstream {
	for _, key := range slices.Sorted(maps.Keys(u.Chain.Nodes)) {
		r := u.Chain.Nodes[key].Resolver
		if r == nil || u.WithoutTLS || !strings.Contains(u.Chain.Targets[r.Target].Name, "*") {
			continue
		}
		g.warnf(`peers cannot reach service %q: remove the "*" from its name`, u.Chain.Targets[r.Target].Service)
		changed := *u
		changed.Targets = maps.Clone(u.Targets)
		for _, id := range append([]string{r.Target}, configentry.OrZero(r.Failover).Targets...) {
			changed.Targets[id] = proxystate.Target{}
		}
		u = &changed
	}
	return u
}

// exportChain passes TCP through to the sidecar, which verifies the peer. For HTTP, the gateway does that, and applies the routes.
func (g meshGateway) exportChain(s proxystate.ExportedService, peer proxystate.TrustedPeer) *listenerv3.FilterChain {
	statPrefix := "mesh_gateway_local_peered." + qualifiedName(s.DestinationName, g.snap.Datacenter)
	chain := filterChain(g.peerServerNames(func(domain string) string { return catalog.PeerSNI(s.DestinationName, peer.Name, domain) }))
	if s.WithoutTLS {
		chain.Filters = []*listenerv3.Filter{g.tcpProxy(statPrefix, g.chainCluster(s.Chain))}
		return chain
	}
	routes := s.DestinationName + "?consumer=" + peer.Name
	g.addRoutes(routes, wildcardHost(s.DestinationName, g.chainRoutes(s.Chain)...))
	// Envoy applies these last, so neither the caller nor a service-router can set the header.
	g.set.Routes[len(g.set.Routes)-1].RequestHeadersToAdd = []*corev3.HeaderValueOption{{
		Header:       &corev3.HeaderValue{Key: authz.PeerHeader, Value: peer.Name + " %DOWNSTREAM_PEER_URI_SAN%"},
		AppendAction: corev3.HeaderValueOption_OVERWRITE_IF_EXISTS_OR_ADD,
	}}
	m := g.httpManager(statPrefix, s.Chain.Protocol)
	g.useRDS(m, routes)
	if g.forwardClientCert(m) {
		m.ForwardClientCertDetails = hcmv3.HttpConnectionManager_SANITIZE_SET
		m.SetCurrentClientCertDetails.Dns = false // Envoy does not quote those names, so one could pass for a URI
	}
	chain.Filters, chain.TransportSocket = []*listenerv3.Filter{managerFilter(m)}, g.inboundPeerTLS(peer, s.Chain.Protocol)
	// A sidecar relies on the gateway to close the streams of a peer that it no longer trusts. Another name drains the chain.
	services := map[string]bool{}
	for _, target := range s.Chain.Targets {
		services[target.Service] = true
	}
	chain.Name = routes + "&targets=" + strings.Join(slices.Sorted(maps.Keys(services)), ",")
	return chain
}

// addImports adds a cluster for each imported service, named by the SNI that local callers send.
func (g meshGateway) addImports() {
	owners := map[string]string{}
	for _, s := range g.snap.MeshGateway.Peering.Imports {
		if owner, taken := owners[s.SNI]; taken {
			g.warnf("peers %q and %q have the same server name %q: the older peering keeps it", owner, s.Peer, s.SNI)
			continue
		}
		owners[s.SNI] = s.Peer
		c := g.edsCluster(s.SNI, connectTimeout(g.config.ConnectTimeoutMs))
		c.UpstreamConnectionOptions = g.remoteKeepalive()
		source := endpointSource{Target: proxystate.Target{Instances: s.Gateways}}
		ejectHalfOfGateways(c, &source)
		g.addSourceCluster(g.withLimits(c), source)
	}
}

// A serverChain builds the filter chain of connections between servers for a bind address.
type serverChain func(bindName string) *listenerv3.FilterChain

// addServerRoutes adds the clusters of PeerThroughMeshGateways.
func (g meshGateway) addServerRoutes() (chains []serverChain) {
	state := &g.snap.MeshGateway.Peering
	owners := map[string]proxystate.ServerRoute{}
	add := func(route proxystate.ServerRoute, statPrefix serverStatPrefix) {
		sni := strings.ToLower(route.SNI)
		if owner, taken := owners[sni]; taken {
			if owner.Peer != route.Peer {
				g.warnf("peering %q has the server name %q of an older peering or of this cluster, which keeps it", route.Peer, sni)
			}
			return
		}
		owners[sni] = route
		g.addServerCluster(sni, route.Endpoints, false)
		// The servers hand a connection with this protocol to the peering, so it never reaches their gRPC services.
		match := &listenerv3.FilterChainMatch{ServerNames: []string{sni}, ApplicationProtocols: []string{peering.Protocol}}
		chains = append(chains, func(bindName string) *listenerv3.FilterChain {
			return filterChain(match, g.tcpProxy(statPrefix(bindName), sni))
		})
	}
	if state.Servers.SNI != "" {
		add(state.Servers, func(bindName string) string {
			return "mesh_gateway_local_peering_server." + bindName + "." + g.snap.Datacenter
		})
	}
	for _, route := range state.Acceptors {
		add(route, func(string) string { return "mesh_gateway_remote_peering_servers." + route.SNI })
	}
	return chains
}

type serverStatPrefix func(bindName string) string

// addServerCluster resolves host names again and again, and uses all addresses, because any of them may be outdated.
func (g meshGateway) addServerCluster(name string, entries []*catalog.Entry, wan bool) *clusterv3.Cluster {
	endpoints := slices.DeleteFunc(lbEndpoints(entries, false, wan), func(e *endpointv3.LbEndpoint) bool { return !peering.ValidHost(socketOf(e).Address) })
	c := g.edsCluster(name, connectTimeout(g.config.ConnectTimeoutMs))
	c.UpstreamConnectionOptions = g.remoteKeepalive()
	limitPanicMode(c)
	if slices.ContainsFunc(endpoints, hasHostname) {
		useDNS(c, clusterv3.Cluster_STRICT_DNS, endpoints)
	}
	g.addCluster(c, endpoints)
	return c
}

package resources

import (
	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	listenerv3 "github.com/envoyproxy/go-control-plane/envoy/config/listener/v3"
	tlsv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/transport_sockets/tls/v3"
	matcherv3 "github.com/envoyproxy/go-control-plane/envoy/type/matcher/v3"
	typev3 "github.com/envoyproxy/go-control-plane/envoy/type/v3"

	"lictor/catalog"
	"lictor/internal/mesh/proxystate"
	"lictor/internal/mesh/xds/authz"
)

func peerRoots(peer proxystate.TrustedPeer) trustedCA {
	return trustedCA{secret: "peer_ca/" + peer.Name, roots: peer.Roots}
}

// importedTLS configures the calls to an imported service.
func (g *generator) importedTLS(target *proxystate.PeerTarget) *corev3.TransportSocket {
	common := g.mutualTLS(leafSecret, g.snap.Leaf, g.outgoingTLS(), peerRoots(target.TrustedPeer))
	for _, id := range target.SpiffeID {
		requireURI(common, exactMatcher(id))
	}
	return tlsSocket(&tlsv3.UpstreamTlsContext{CommonTlsContext: common, Sni: target.SNI[0]})
}

// inboundPeerTLS accepts the services of a peer's own datacenter.
func (g *generator) inboundPeerTLS(peer proxystate.TrustedPeer, protocol string) *corev3.TransportSocket {
	common := g.mutualTLS(leafSecret, g.snap.Leaf, g.incomingTLS(), peerRoots(peer))
	common.AlpnProtocols = alpn(protocol)
	for _, uri := range peerServiceURIs(peer) {
		requireURI(common, uri)
	}
	return downstreamTLS(common, true)
}

// peerCallerRoots is callerRoots for the filter chain of a peer that calls a TCP service.
func peerCallerRoots(peer proxystate.TrustedPeer, policy authz.Policy) trustedCA {
	roots := trustedCA{secret: "peer_callers/" + peer.Name, roots: peer.Roots, uris: policy.Admitted()}
	if roots.uris == nil {
		roots.uris = peerServiceURIs(peer)
	}
	return roots
}

func peerServiceURIs(peer proxystate.TrustedPeer) (uris []*matcherv3.StringMatcher) {
	for _, domain := range peer.TrustDomains {
		prefix := "spiffe://" + domain + "/ns/default/dc/" + peer.Datacenter + "/svc/"
		uris = append(uris, &matcherv3.StringMatcher{MatchPattern: &matcherv3.StringMatcher_Prefix{Prefix: prefix}})
	}
	return uris
}

// peerServerNames returns a server name for each of this cluster's trust domains.
func (g *generator) peerServerNames(name func(domain string) string) *listenerv3.FilterChainMatch {
	var names []string
	for _, domain := range authz.TrustDomains(g.snap.Roots.TrustDomain, g.snap.Roots.Roots) {
		names = append(names, name(domain))
	}
	return matchSNI(nameSet{}.claim(names)...)
}

func callingPeer(p proxystate.TrustedPeer) authz.Peer {
	return authz.Peer{Name: p.Name, TrustDomains: p.TrustDomains, Datacenter: p.Datacenter}
}

// withRelayedPeers adds the peers for which the mesh gateway calls an HTTP service.
func (g *generator) withRelayedPeers(spec guardSpec, callers proxystate.PeerCallers) guardSpec {
	for _, peer := range callers.Peers {
		if spec.http && !callers.Passthrough {
			spec.policy.RelayedPeers = append(spec.policy.RelayedPeers, callingPeer(peer))
		}
	}
	return g.withWarnings(spec)
}

// addPeerChains adds a filter chain for each peer that calls a sidecar with its own certificates. The chain identifies the peer, and
// the certificate only the service. Removing a chain closes only that peer's connections.
func (g *generator) addPeerChains(l *listenerv3.Listener, local guardSpec) error {
	callers := g.snap.PeerCallers
	if !callers.BySNI {
		return nil
	}
	inspector := tlsInspector()
	for _, chain := range l.FilterChains {
		if port := chain.GetFilterChainMatch().GetDestinationPort(); port != nil { // a plaintext client may wait for the server to speak
			inspector.FilterDisabled = &listenerv3.ListenerFilterChainMatchPredicate{Rule: &listenerv3.ListenerFilterChainMatchPredicate_DestinationPortRange{
				DestinationPortRange: &typev3.Int32Range{Start: int32(port.Value), End: int32(port.Value) + 1}}}
		}
	}
	l.ListenerFilters = append(l.ListenerFilters, inspector)
	for _, peer := range callers.Peers {
		chain := filterChain(g.peerServerNames(func(domain string) string { return "*" + catalog.PeerSNISuffix(peer.Name, domain) }))
		spec := local
		spec.suffix, spec.policy = "@"+peer.Name, local.policy.ForPeer(callingPeer(peer))
		if spec.http {
			chain.TransportSocket = g.inboundPeerTLS(peer, g.config.Protocol)
		} else {
			chain.TransportSocket = g.inboundTLS(peerCallerRoots(peer, spec.policy))
		}
		if err := g.setInboundFilters(chain, g.withWarnings(spec)); err != nil {
			return err
		}
		l.FilterChains = append(l.FilterChains, chain)
	}
	return nil
}

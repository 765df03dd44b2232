package proxystate

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"lictor/catalog"
	"lictor/internal/mesh/configentry"
	"lictor/internal/mesh/discoverychain"
	"lictor/internal/peering"
	"lictor/internal/peering/peermesh"
)

// A TrustedPeer is a peer with which both sides have turned mesh traffic on.
type TrustedPeer struct {
	Name string
	*catalog.PeerTrust
}

// PeerCallers says which peers can call a service.
type PeerCallers struct {
	Peers              []TrustedPeer
	Passthrough, BySNI bool // see peermesh.Callers
}

// A PeerTarget is an imported mesh service.
type PeerTarget struct {
	TrustedPeer
	*catalog.PeerMeta
	VirtualIP string
}

func (b *builder) usesPeerMesh() bool { return b.Roots != nil && b.Roots.PeerMesh }

// peers reads the peerings for which this cluster has turned mesh traffic on.
func (b *builder) peers() []peermesh.Peer {
	if !b.usesPeerMesh() {
		return nil
	}
	b.HasPeers = true // even after the last peering, whose callers a mesh gateway without its agent still relays
	return peerQuery(b, peermesh.PeersQuery, struct{}{}).optional()
}

func (b *builder) trustedPeer(name string) (TrustedPeer, bool) {
	peers := b.peers()
	if i := slices.IndexFunc(peers, func(p peermesh.Peer) bool { return p.Name == name && p.Trust != nil }); i >= 0 {
		return TrustedPeer{name, peers[i].Trust}, true
	}
	return TrustedPeer{}, false
}

func (b *builder) trustedPeers(names []string) (peers []TrustedPeer) {
	for _, name := range names {
		if p, ok := b.trustedPeer(name); ok {
			peers = append(peers, p)
		}
	}
	return peers
}

// peerCallers also sets Config.HasPeers.
func (b *builder) peerCallers(service string) PeerCallers {
	if !b.usesPeerMesh() {
		b.HasPeers = b.watch.hadPeers // an older snapshot was restored
		return PeerCallers{}
	}
	b.watch.hadPeers = true
	b.peers()
	r := peerQuery(b, peermesh.CallersQuery, service)
	callers := r.optional()
	if r.ok && b.Service.Kind == catalog.ConnectProxy {
		// A sidecar drains all callers when it starts or stops reading server names, so the deletion of a peering does neither.
		callers.BySNI = callers.BySNI || (b.watch.bySNI && callers.MissingPeer)
		b.watch.bySNI = callers.BySNI
	}
	return PeerCallers{b.trustedPeers(callers.Peers), callers.Passthrough, callers.BySNI}
}

// imports lists the imported mesh services.
func (b *builder) imports() []peermesh.Name {
	if len(b.peers()) == 0 {
		return nil
	}
	return peerQuery(b, peermesh.ImportsQuery, struct{}{}).optional()
}

// peerTarget returns nil, and records why, if a peer's service cannot be called.
func (b *builder) peerTarget(peerName, service string) *PeerTarget {
	peer, ok := b.trustedPeer(strings.ToLower(peerName))
	if !ok {
		b.problemf("service %q of peer %q is unreachable: the peering must exist, and %s", service, peerName, peering.MeshHint)
		return nil
	}
	found := peerQuery(b, peermesh.ImportQuery, peermesh.Name{Peer: peer.Name, Service: service}).optional()
	if found == nil {
		b.problemf("service %q of peer %q is unreachable: the peer exports no such mesh service, or the token cannot read it", service, peerName)
		return nil
	}
	return &PeerTarget{peer, peer.Meta(&found.PeerService), found.VirtualIP}
}

func (b *builder) problemf(format string, args ...any) {
	b.Problems = append(b.Problems, fmt.Sprintf(format, args...))
}

// locatePeerTarget reads the endpoints of an imported service, which are the peer's mesh gateways. The mode local adds this cluster's.
func (b *builder) locatePeerTarget(p *PeerTarget, t *discoverychain.Target) Target {
	target := Target{Peer: p, Instances: EndpointKey{Datacenter: b.Datacenter, Peer: p.Name, Service: t.Service, Connect: true}}
	b.endpoints(target.Instances)
	if configentry.IsL7(p.Protocol) {
		target.PeerGateways = EndpointKey{Datacenter: b.Datacenter, Peer: p.Name, MeshGateways: true}
		b.endpoints(target.PeerGateways)
	}
	if t.MeshGateway.Mode == "local" {
		target.Gateways = EndpointKey{Datacenter: b.Datacenter, MeshGateways: true, ForPeers: true}
		b.endpoints(target.Gateways)
	}
	return target
}

// clusterName is Consul's name for the Envoy cluster of an imported service.
func (p *PeerTarget) clusterName(service string) string {
	return service + ".default." + p.Name + ".external." + p.TrustDomains[0]
}

// peerUpstream returns an upstream with DestinationPeer, or nil. Local config entries do not apply to it, and the peer sets its protocol.
func (b *builder) peerUpstream(u catalog.Upstream, timeout time.Duration) *Upstream {
	p := b.peerTarget(u.DestinationPeer, u.DestinationName)
	if p == nil {
		return nil
	}
	const id = "peer"
	t := &discoverychain.Target{ID: id, Service: u.DestinationName, Peer: p.Name, Name: p.clusterName(u.DestinationName), Imported: true,
		MeshGateway: configentry.MeshMode{Mode: cmp.Or(u.MeshGateway.Mode, b.Service.Proxy.MeshGateway.Mode)}}
	chain := &discoverychain.Chain{ServiceName: u.DestinationName, Datacenter: b.Datacenter, Default: true, Protocol: p.Protocol, StartNode: id,
		Nodes:   map[string]*discoverychain.Node{id: {Resolver: &discoverychain.Resolver{Target: id, ConnectTimeout: catalog.Duration(timeout)}}},
		Targets: map[string]*discoverychain.Target{id: t}, AutoVirtualIPs: []string{p.VirtualIP}}
	return &Upstream{Upstream: u, Chain: chain, Targets: map[string]Target{id: b.locatePeerTarget(p, t)}}
}

// addPeerTarget locates a target of an upstream's discovery chain that is in a peer. It replaces the chain, which is shared, by a
// copy with the target's real name.
func (b *builder) addPeerTarget(u *Upstream, t *discoverychain.Target) {
	p := b.peerTarget(t.Peer, t.Service)
	if p == nil {
		u.Targets[t.ID] = Target{}
		return
	}
	chain, named := *u.Chain, *t
	named.Name, named.Imported = p.clusterName(t.Service), true
	chain.Targets = maps.Clone(chain.Targets)
	chain.Targets[t.ID] = &named
	u.Chain, u.Targets[t.ID] = &chain, b.locatePeerTarget(p, t)
}

// peerQuery is query for a query that declares the type of its result.
func peerQuery[A comparable, T any](b *builder, q peermesh.Query[A, T], args A) result[T] {
	return query(b, q.Query, args, q.Decode)
}

package proxystate

import (
	"context"
	"slices"

	"lictor/catalog"
	"lictor/internal/acl"
	"lictor/internal/foundation/retry"
	"lictor/internal/mesh/ca"
	"lictor/internal/mesh/configentry"
	"lictor/internal/mesh/discoverychain"
	"lictor/internal/peering"
	"lictor/internal/peering/peermesh"
	"lictor/internal/rpc"
)

// exportedPrefix starts the names of a mesh gateway's clusters for the calls of peers.
const exportedPrefix = "exported~"

// GatewayPeering is the state of a mesh gateway for mesh traffic between peers.
type GatewayPeering struct {
	Exports []ExportedService
	Imports []ImportedService // the oldest peering first

	// With PeerThroughMeshGateways, the connections of the peerings themselves.
	Servers   ServerRoute   // to this cluster; its name is empty if there is none
	Acceptors []ServerRoute // the oldest peering first
}

// An ExportedService is a discovery chain that peers call. Targets outside this datacenter have no endpoints.
type ExportedService struct {
	*Upstream
	Peers []TrustedPeer
}

// An ImportedService is a service that local proxies call through this gateway and then the peer's.
type ImportedService struct {
	Peer, SNI string
	Gateways  EndpointKey
}

// A ServerRoute leads to the servers of a cluster.
type ServerRoute struct {
	Peer, SNI string // Peer is "" for this cluster
	Endpoints []*catalog.Entry
}

// buildGatewayPeering never keeps a gateway from serving other traffic because of a missing permission.
func (b *builder) buildGatewayPeering() {
	if !b.usesPeerMesh() {
		return
	}
	if configentry.OrZero(b.Mesh.Peering).PeerThroughMeshGateways {
		b.serverRoutes()
	}
	if len(b.peers()) == 0 {
		return
	}
	state := &b.MeshGateway.Peering
	for _, export := range peerQuery(b, peermesh.ExportsQuery, struct{}{}).optional() {
		if u := b.exportedChain(export.Service); u != nil {
			state.Exports = append(state.Exports, ExportedService{u, b.trustedPeers(export.Peers)})
		}
	}
	for _, peer := range b.peers() {
		key := EndpointKey{Datacenter: b.Datacenter, Peer: peer.Name, MeshGateways: true}
		b.endpoints(key)
		for _, name := range b.imports() {
			if name.Peer == peer.Name && peer.Trust != nil {
				state.Imports = append(state.Imports, ImportedService{peer.Name, peer.Trust.SNI(name.Service), key})
			}
		}
	}
}

type exportedChain struct{ Chain *discoverychain.Chain }

func decodeExportedChain(d configentry.Document) (exportedChain, error) {
	decoded, err := fromJSON[exportedChain](d)
	for _, t := range configentry.OrZero(decoded.Chain).Targets {
		t.Name = exportedPrefix + t.Name
	}
	return decoded, err
}

func (b *builder) exportedChain(service string) *Upstream {
	chain := query(b, discoverychain.Query, discoverychain.Request{Service: service, Datacenter: b.Datacenter}, decodeExportedChain).optional().Chain
	if chain == nil {
		return nil
	}
	http := configentry.IsL7(chain.Protocol)
	if http && !b.gatewayLeaf() {
		return nil
	}
	u := &Upstream{Upstream: catalog.Upstream{DestinationName: service}, Chain: chain, Targets: map[string]Target{}, WithoutTLS: !http}
	for id, t := range chain.Targets {
		if u.Targets[id] = (Target{}); peermesh.IsLocal(t, b.Datacenter) {
			u.Targets[id] = Target{Instances: b.endpointsForPeers(EndpointKey{Datacenter: b.Datacenter, Service: t.Service, Filter: t.Subset.Filter, Connect: true}, http)}
		}
	}
	return u
}

// endpointsForPeers adds those of some instances that can get a peer's traffic, under a key of their own.
func (b *builder) endpointsForPeers(key EndpointKey, http bool) EndpointKey {
	agents := b.agents()
	entries := slices.DeleteFunc(slices.Clone(b.endpoints(key)), func(e *catalog.Entry) bool { return !agents.Accept(e, http) })
	key.ForPeers = true
	b.Endpoints[key] = entries
	return key
}

// gatewaysForPeers returns the mesh gateways of this datacenter that can pass a call on to a peer.
func (b *builder) gatewaysForPeers(gateways []*catalog.Entry) []*catalog.Entry {
	agents := b.agents()
	return slices.DeleteFunc(slices.Clone(gateways), func(e *catalog.Entry) bool { return agents.TooOld(e.Node.Node) })
}

func (b *builder) agents() peering.Agents {
	return read[peering.Agents](b, sourceKey{name: "agent releases"}, b.watch.manager.agentsFeed).required()
}

func (m *Manager) agentsFeed(ctx context.Context, publish func(any)) (err error) {
	for ; err == nil; err = retry.Sleep(ctx, peermesh.AgentsInterval) {
		publish(m.Agents())
	}
	return err
}

// gatewayLeaf sets Config.Leaf to the certificate with which the gateway speaks for peers, and reports whether it may have one.
// Until the CA has signed, the Leaf has no CertPEM. Envoy may still have a certificate from an earlier stream.
func (b *builder) gatewayLeaf() bool {
	const problem = "HTTP services are not exported to peers: the gateway's tokens need mesh:write"
	if b.Leaf == nil && b.stream.Allow(acl.Mesh, "", acl.Write) {
		base := &ca.Leaf{ServiceURI: ca.MeshGatewayID(b.Roots.TrustDomain, b.Datacenter).String()}
		key := sourceKey{name: leafSource, datacenter: b.Datacenter, args: [2]string{base.ServiceURI, b.Roots.ActiveRootID}}
		r := readWithToken[*ca.Leaf](b, key, func(header rpc.Header) feed { return b.watch.manager.namedLeafFeed(header, base, nil) })
		if r.ok || denied(r.err) {
			b.watch.gatewayLeaf = r.value
		}
		if b.Leaf = b.watch.gatewayLeaf; b.Leaf == nil && !denied(r.err) { // after a rotation, the last one serves until the CA has signed
			r.optional()
			b.Leaf = base
		}
	}
	if b.Leaf == nil && !slices.Contains(b.Problems, problem) {
		b.Problems = append(b.Problems, problem)
	}
	return b.Leaf != nil
}

func (b *builder) serverRoutes() {
	r := peerQuery(b, peermesh.RoutesQuery, struct{}{})
	routes := r.optional()
	if denied(r.err) {
		b.problemf("PeerThroughMeshGateways does not work through this gateway: its token needs peering:read")
		return
	}
	b.MeshGateway.Peering.Servers = ServerRoute{SNI: routes.ServerName, Endpoints: routes.Servers}
	for _, a := range routes.Acceptors {
		route := ServerRoute{Peer: a.Peer, SNI: a.ServerName}
		for _, address := range a.Addresses {
			route.Endpoints = append(route.Endpoints, entryAt(address))
		}
		b.MeshGateway.Peering.Acceptors = append(b.MeshGateway.Peering.Acceptors, route)
	}
}

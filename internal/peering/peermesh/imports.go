package peermesh

import (
	"lictor/catalog"
	"lictor/internal/acl"
	"lictor/internal/mesh/configentry"
	"lictor/internal/state"
)

// A Peer is a peering for which this cluster has turned mesh traffic on.
type Peer struct {
	Name  string
	Trust *catalog.PeerTrust // nil unless the peer has turned it on too
}

// An Import is an imported mesh service without its health, which the connect query has.
type Import struct {
	catalog.PeerService
	VirtualIP string
}

func requireProxy(az acl.Authorizer) error { return acl.Require(az, acl.Service, "", acl.WriteAny) }

// Peers serves PeersQuery.
func Peers(tx *state.Tx, az acl.Authorizer, _ *struct{}) (configentry.Document, uint64, error) {
	if err := requireProxy(az); err != nil {
		return configentry.Document{}, 0, err
	}
	var peers []Peer
	meshes, index := catalog.PeerMeshes(tx)
	for _, m := range meshes {
		peers = append(peers, Peer{m.Peer, m.Trust})
	}
	return PeersQuery.reply(peers, index)
}

// Imports serves ImportsQuery.
func Imports(tx *state.Tx, az acl.Authorizer, _ *struct{}) (configentry.Document, uint64, error) {
	var names []Name
	services, index := catalog.PeerServices(tx, "")
	for s := range services {
		if az.Allow(acl.Service, s.Service, acl.ReadImported) {
			names = append(names, Name{s.Peer, s.Service})
		}
	}
	return ImportsQuery.reply(names, index)
}

// OneImport serves ImportQuery.
func OneImport(tx *state.Tx, az acl.Authorizer, q *Name) (configentry.Document, uint64, error) {
	s, index := catalog.FindPeerService(tx, q.Peer, q.Service)
	if !az.Allow(acl.Service, q.Service, acl.ReadImported) || s == nil {
		return ImportQuery.reply(nil, index)
	}
	found := Import{PeerService: catalog.PeerService{Peer: s.Peer, Service: s.Service, Protocol: s.Protocol, Targets: s.Targets}}
	if v, _ := catalog.FindPeerVirtualIP(tx.Unwatched(), q.Peer, q.Service); v != nil { // it lasts as long as s
		found.VirtualIP = v.Address()
	}
	return ImportQuery.reply(&found, index)
}

// Gateways serves GatewaysQuery.
func Gateways(tx *state.Tx, az acl.Authorizer, peer *string) (configentry.Document, uint64, error) {
	if err := requireProxy(az); err != nil {
		return configentry.Document{}, 0, err
	}
	m := catalog.FindPeerMesh(tx, *peer)
	if m == nil {
		_, index := catalog.PeerMeshes(tx.Unwatched())
		return GatewaysQuery.reply(nil, index)
	}
	var entries []*catalog.Entry
	for _, g := range m.Gateways {
		entries = append(entries, g.Entry(m))
	}
	return GatewaysQuery.reply(entries, m.ModifyIndex)
}

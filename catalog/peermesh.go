package catalog

import (
	"iter"
	"reflect"
	"slices"
	"strings"

	"lictor/internal/state"
)

//go:generate go tool msgp -o peermesh_gen.go -tests=false -io=false

// A PeerMesh exists for each peering for which this cluster has turned mesh traffic on.
type PeerMesh struct {
	Peer        string
	Trust       *PeerTrust // nil unless the peer has turned it on too
	Gateways    []PeerGateway
	CreateIndex uint64
	ModifyIndex uint64
}

// PeerTrust is what a peer says about its identities. Its roots are trusted only for traffic from and to that peer.
type PeerTrust struct {
	TrustDomains []string // the current one first
	Datacenter   string
	LocalName    string   // the name of the peering in the peer's cluster
	Roots        []string // PEM
}

// A PeerGateway is one of a peer's mesh gateways.
type PeerGateway struct {
	Node, NodeID, NodeAddress string
	LAN, WAN                  ServiceAddress
	Status                    string
}

// A PeerService is a mesh service that a peer exports.
type PeerService struct {
	Peer, Service string
	Protocol      string
	Targets       []string // for TCP, the services whose sidecars can answer
	Healthy       bool     // its default route has a healthy instance that accepts peers
	CreateIndex   uint64
	ModifyIndex   uint64
}

// PeerMeta tells a proxy how to call an imported service. It is computed on read, and never stored.
type PeerMeta struct {
	SNI      []string `json:",omitempty" msg:"SNI,omitempty"`
	SpiffeID []string `json:",omitempty" msg:"SpiffeID,omitempty"`
	Protocol string   `json:",omitempty"`
}

var (
	peerMeshes   = state.NewTable("peer-meshes", func(m *PeerMesh) string { return state.FoldKey(m.Peer) })
	peerServices = state.NewTable("peer-mesh-services", func(s *PeerService) string { return state.FoldKey(s.Peer, s.Service) })
)

// These indexes spare most proxies the changes of health, which are frequent.
const (
	peerTrustIndex = "peer-mesh/trust"
	peerNamesIndex = "peer-mesh/names"
)

// PeerMeshTables lists the tables of mesh traffic between peers.
func PeerMeshTables() []state.AnyTable { return []state.AnyTable{peerMeshes, peerServices} }

// FindPeerMesh returns nil unless this cluster has turned mesh traffic on for a peer.
func FindPeerMesh(tx *state.Tx, peer string) *PeerMesh {
	return peerMeshes.Get(tx, state.FoldKey(peer))
}

// PeerMeshes returns all rows, oldest first. It watches only which exist, and their Trust.
func PeerMeshes(tx *state.Tx) ([]*PeerMesh, uint64) {
	all := slices.Collect(peerMeshes.All(tx.Unwatched()))
	slices.SortStableFunc(all, func(a, b *PeerMesh) int { return int(int64(a.CreateIndex - b.CreateIndex)) })
	return all, tx.Changed(peerTrustIndex)
}

// PutPeerMesh stores a row unless nothing changes. Without Trust, it removes the peer's gateways and services.
func PutPeerMesh(tx *state.Tx, m PeerMesh) {
	old := FindPeerMesh(tx, m.Peer)
	if m.Trust == nil {
		m.Gateways = nil
		deletePeerServices(tx, m.Peer)
	}
	m.CreateIndex, m.ModifyIndex = tx.Index(), tx.Index()
	if old != nil {
		m.CreateIndex = old.CreateIndex
	}
	if old == nil || !reflect.DeepEqual(old.Trust, m.Trust) {
		tx.Touch(peerTrustIndex)
	} else if slices.Equal(old.Gateways, m.Gateways) {
		return
	}
	peerMeshes.Insert(tx, &m)
}

// DeletePeerMesh removes a peer's row, if it has one, and its services.
func DeletePeerMesh(tx *state.Tx, peer string) {
	if m := FindPeerMesh(tx, peer); m != nil {
		deletePeerServices(tx, peer)
		peerMeshes.Delete(tx, m)
		tx.Touch(peerTrustIndex)
	}
}

// FindPeerService returns an imported mesh service, or nil, and the index at which that last changed.
func FindPeerService(tx *state.Tx, peer, service string) (*PeerService, uint64) {
	if s := peerServices.Get(tx, state.FoldKey(peer, service)); s != nil {
		return s, s.ModifyIndex
	}
	return nil, tx.Unwatched().Changed(peerNamesIndex)
}

// PeerServices iterates over the mesh services of a peer, or of all peers if peer is "". It watches only their names, and also returns
// the index at which those last changed.
func PeerServices(tx *state.Tx, peer string) (iter.Seq[*PeerService], uint64) {
	return peerServices.Prefix(tx.Unwatched(), "id", optionalKey(peer)), tx.Changed(peerNamesIndex)
}

// PutPeerService stores an imported mesh service, and gives it a virtual IP.
func PutPeerService(tx *state.Tx, s PeerService) {
	old, _ := FindPeerService(tx, s.Peer, s.Service)
	s.CreateIndex, s.ModifyIndex = tx.Index(), tx.Index()
	if old != nil {
		s.CreateIndex = old.CreateIndex
	}
	if old == nil || old.Service != s.Service {
		tx.Touch(peerNamesIndex)
	}
	assignVirtualIPOf(tx, s.Peer, s.Service)
	peerServices.Insert(tx, &s)
}

// DeletePeerService removes an imported mesh service, if it exists, and frees its virtual IP.
func DeletePeerService(tx *state.Tx, peer, service string) {
	s, _ := FindPeerService(tx, peer, service)
	if s == nil {
		return
	}
	peerServices.Delete(tx, s)
	tx.Touch(peerNamesIndex)
	if v, _ := FindPeerVirtualIP(tx, peer, service); v != nil {
		freeVirtualIP(tx, v)
	}
}

func deletePeerServices(tx *state.Tx, peer string) {
	for s := range peerServices.Prefix(tx, "id", state.FoldKey(peer)) {
		DeletePeerService(tx, peer, s.Service)
	}
}

// PeerSNISuffix returns the end of the server names with which a cluster's peer calls its exported services. peer is the name that the
// exporting cluster has for that peer.
func PeerSNISuffix(peer, trustDomain string) string {
	return "." + peer + ".external." + strings.ToLower(trustDomain)
}

// PeerSNI returns the server name of one exported service: see PeerSNISuffix. It is in lower case, as Envoy reads it.
func PeerSNI(service, peer, trustDomain string) string {
	return strings.ToLower(service) + ".default.default" + PeerSNISuffix(peer, trustDomain)
}

// SNI returns the server name with which this cluster calls one of the peer's services.
func (t *PeerTrust) SNI(service string) string {
	return PeerSNI(service, t.LocalName, t.TrustDomains[0])
}

// Meta describes how to call one of the peer's services. The names of a peer need no escaping.
func (t *PeerTrust) Meta(s *PeerService) *PeerMeta {
	meta := &PeerMeta{SNI: []string{t.SNI(s.Service)}, Protocol: s.Protocol}
	services := s.Targets
	if len(services) == 0 {
		services = []string{s.Service}
	}
	for _, domain := range t.TrustDomains {
		for _, service := range services {
			meta.SpiffeID = append(meta.SpiffeID, "spiffe://"+domain+"/ns/default/dc/"+t.Datacenter+"/svc/"+service)
		}
		meta.SpiffeID = append(meta.SpiffeID, "spiffe://"+domain+"/gateway/mesh/dc/"+t.Datacenter)
	}
	return meta
}

package catalog

import (
	"strconv"

	"lictor/internal/state"
)

// Entry returns the gateway as an instance of the peer that m describes.
func (g PeerGateway) Entry(m *PeerMesh) *Entry {
	return &Entry{
		Node: &Node{ID: g.NodeID, Node: g.Node, Address: g.NodeAddress, Datacenter: m.Trust.Datacenter, PeerName: m.Peer,
			CreateIndex: m.CreateIndex, ModifyIndex: m.ModifyIndex},
		Service: &Instance{Kind: MeshGatewayKind, Node: g.Node, Tags: []string{}, Address: g.LAN.Address, Port: g.LAN.Port,
			TaggedAddresses: map[string]ServiceAddress{"wan": g.WAN}, Weights: &Weights{Passing: 1, Warning: 1}, PeerName: m.Peer},
		Checks: []*Check{{Node: g.Node, Name: "overall-check", Status: g.Status, ServiceTags: []string{}, PeerName: m.Peer}},
	}
}

// peerProxies returns the connect rows of an imported service: one that stands for its sidecars on each of the peer's gateways.
func peerProxies(tx *state.Tx, peer, service string) (entries []*Entry) {
	s, _ := FindPeerService(tx, peer, service)
	if s == nil {
		return nil
	}
	m := FindPeerMesh(tx, peer)
	meta := m.Trust.Meta(s)
	virtual, _ := FindPeerVirtualIP(tx, peer, service)
	for n, gateway := range m.Gateways {
		e := gateway.Entry(m)
		i, c := e.Service, e.Checks[0]
		i.Kind, i.Service, i.ID = ConnectProxy, s.Service+"-sidecar-proxy", s.Service+"-sidecar-proxy-instance-"+strconv.Itoa(n)
		i.Proxy.DestinationServiceName, i.Proxy.DestinationServiceID, i.Connect.PeerMeta = s.Service, s.Service, meta
		i.CreateIndex, i.ModifyIndex = s.CreateIndex, max(s.ModifyIndex, m.ModifyIndex)
		if virtual != nil {
			i.TaggedAddresses[virtualTag] = ServiceAddress{Address: virtual.Address(), Port: i.Port}
		}
		c.CheckID, c.ServiceID, c.ServiceName, c.CreateIndex, c.ModifyIndex = i.ID+":overall-check", i.ID, i.Service, i.CreateIndex, i.ModifyIndex
		if !s.Healthy {
			c.Status = Critical
		}
		entries = append(entries, e)
	}
	return entries
}

// watchPeerProxies watches the rows of peerProxies, and returns the index of their last change.
func watchPeerProxies(tx *state.Tx, peer, service string) uint64 {
	s, index := FindPeerService(tx, peer, service)
	if s != nil {
		index = max(index, FindPeerMesh(tx, peer).ModifyIndex)
	}
	return index
}

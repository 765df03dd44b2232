package peering

import (
	"cmp"
	"net"
	"regexp"
	"slices"
	"strconv"

	"lictor/catalog"
	"lictor/internal/mesh/configentry"
	"lictor/internal/state"
)

// maxGateways limits the mesh gateways that a peer learns of, and maxGatewayAddresses those that its servers dial.
const maxGateways, maxGatewayAddresses = 128, maxAddresses / 2

// serverNamePattern matches what newIdentity produces, and no other name by which a gateway routes.
var serverNamePattern = regexp.MustCompile(`^server\.[\w-]{1,128}\.peering\.[0-9a-f-]{36}\.consul$`)

// Gateways watches and returns this cluster's mesh gateways that have valid addresses, without those whose agents are too old for peers.
// If there are many, the critical ones come last.
func Gateways(tx *state.Tx, agents Agents) (gateways []catalog.PeerGateway) {
	entries, _ := catalog.KindEntries(tx, catalog.MeshGatewayKind)
	for _, e := range entries {
		n, s, wan := e.Node, e.Service, e.Service.TaggedAddresses["wan"]
		g := catalog.PeerGateway{Node: n.Node, NodeID: n.ID, NodeAddress: n.Address, Status: cmp.Or(OverallStatus(e), catalog.Passing),
			LAN: catalog.ServiceAddress{Address: cmp.Or(s.Address, n.Address), Port: s.Port},
			WAN: catalog.ServiceAddress{Address: cmp.Or(wan.Address, s.Address, n.TaggedAddresses["wan"], n.Address), Port: cmp.Or(wan.Port, s.Port)}}
		if ValidateGateway(&g) == nil && !agents.TooOld(n.Node) {
			gateways = append(gateways, g)
		}
	}
	if len(gateways) > maxGatewayAddresses { // otherwise a change of health keeps the order
		critical := func(g catalog.PeerGateway) int { return map[string]int{catalog.Critical: 1}[g.Status] }
		slices.SortStableFunc(gateways, func(a, b catalog.PeerGateway) int { return critical(a) - critical(b) })
	}
	return gateways[:min(len(gateways), maxGateways)]
}

func gatewayAddresses(tx *state.Tx, agents Agents, of func(catalog.PeerGateway) catalog.ServiceAddress) (addresses []string) {
	for _, g := range Gateways(tx, agents) {
		addresses = appendNew(addresses, net.JoinHostPort(of(g).Address, strconv.Itoa(of(g).Port)))
	}
	return addresses[:min(len(addresses), maxGatewayAddresses)]
}

func appendNew(all []string, more ...string) []string {
	for _, s := range more {
		if !slices.Contains(all, s) {
			all = append(all, s)
		}
	}
	return all
}

// Advertise returns the addresses that an acceptor lists, and how many of them, from the first, are those of its mesh gateways.
func Advertise(tx *state.Tx, mesh bool, servers []string, agents func() Agents) (addresses []string, gateways int) {
	if !mesh || !configentry.NewLookup(tx).PeersThroughGateways() {
		return servers, 0
	}
	addresses = gatewayAddresses(tx, agents(), func(g catalog.PeerGateway) catalog.ServiceAddress { return g.WAN })
	return slices.Concat(addresses, servers[:min(len(servers), maxAddresses-len(addresses))]), len(addresses)
}

// DialsThroughGateways reports whether the dialer of a peering prefers its own mesh gateways.
func DialsThroughGateways(tx *state.Tx, p *Peering) bool {
	return p.Mesh && configentry.NewLookup(tx).PeersThroughGateways()
}

// A DialGroup is equally good addresses of an acceptor.
type DialGroup struct {
	Addresses []string
	Tries     int // of each address, while servers other than the leader answer
}

// DialGroups lists the ways to an acceptor in order of preference: this cluster's gateways, the acceptor's, and its servers.
func DialGroups(tx *state.Tx, p *Peering, agents func() Agents) []DialGroup {
	groups := p.directGroups()
	if DialsThroughGateways(tx, p) {
		local := gatewayAddresses(tx, agents(), func(g catalog.PeerGateway) catalog.ServiceAddress { return g.LAN })
		groups = slices.Insert(groups, 0, DialGroup{local, p.triesPerGateway()})
	}
	return slices.DeleteFunc(groups, func(g DialGroup) bool { return len(g.Addresses) == 0 })
}

func (p *Peering) directGroups() []DialGroup {
	if len(p.ManualServerAddresses) > 0 {
		return []DialGroup{{p.ManualServerAddresses, 1}}
	}
	gateways := appendNew(slices.Clone(p.PeerServerAddresses[:p.Gateways]), p.TokenGateways...)
	return []DialGroup{{gateways, p.triesPerGateway()}, {p.PeerServerAddresses[p.Gateways:], 1}}
}

// triesPerGateway is one for each server, between which a gateway takes turns.
func (p *Peering) triesPerGateway() int { return len(p.PeerServerAddresses) - p.Gateways }

// GatewayTargets returns the addresses that the dialer's mesh gateways dial.
func (p *Peering) GatewayTargets() []string {
	groups := p.directGroups()
	if p.Gateways == 0 && len(groups) > 1 { // the acceptor has no gateways now
		return slices.Concat(groups[1].Addresses, groups[0].Addresses)
	}
	return groups[0].Addresses
}

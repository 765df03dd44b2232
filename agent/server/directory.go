package server

import (
	"net/netip"
	"slices"

	"lictor/catalog/clusterreg"
	"lictor/gossip"
	"lictor/internal/foundation/release"
	"lictor/raftstore"
)

// A directory looks up agents in the gossip pools.
type directory struct {
	nodeID, datacenter string       // of this server
	lan, wan           *gossip.Pool // wan is nil if WAN gossip is disabled
	pruned             prunedServers
}

// servers lists the servers that the LAN pool knows, or has just pruned. A renamed server is listed once.
func (d *directory) servers() []raftstore.Member {
	var out []raftstore.Member
	for _, m := range d.lan.OnePerID(d.lan.Servers()) {
		if m.Recognized {
			out = append(out, serverOf(m))
		}
	}
	return d.pruned.addTo(out)
}

// nameOf returns the node name of the LAN member with this ID, or "".
func (d *directory) nameOf(id string) string {
	if members := d.lan.OnePerID(d.lan.MembersWithID(id)); len(members) > 0 {
		return members[0].Name
	}
	return ""
}

// releaseOf implements raftstore.FeatureGate.ReleaseOf.
func (d *directory) releaseOf(id string) string {
	if id == d.nodeID {
		return release.Current
	}
	for _, m := range d.lan.OnePerID(d.lan.Servers()) {
		if m.Meta.ID == id {
			return m.Meta.Release
		}
	}
	return ""
}

// peeringAddresses lists the servers' gRPC TLS addresses. It includes failed servers, which may lead by the time a peer dials.
func (d *directory) peeringAddresses() (addresses []string) {
	for _, m := range d.lan.Servers() {
		if port := m.Meta.Ports.GRPCTLS; m.Recognized && port > 0 && m.Status != gossip.StatusLeft {
			addresses = append(addresses, netip.AddrPortFrom(m.Addr, uint16(port)).String())
		}
	}
	slices.Sort(addresses)
	return slices.Compact(addresses)
}

// registrationMembers implements clusterreg.TTLConfig.Members.
func (d *directory) registrationMembers() []clusterreg.Member {
	var members []clusterreg.Member
	d.lan.EachRegisteringMember(func(name string, server, alive bool) {
		members = append(members, clusterreg.Member{Name: name, Server: server, Alive: alive})
	})
	return members
}

// nameAt returns the name of the live LAN or WAN member with an IP address. It returns "" if there is none, or several.
func (d *directory) nameAt(address string) string {
	ip, err := netip.ParseAddr(address)
	if err != nil {
		return ""
	}
	members := d.lan.MembersAt(ip)
	if d.wan != nil {
		local := func(m gossip.Member) bool { return m.Meta.Datacenter == d.datacenter }
		members = append(members, slices.DeleteFunc(d.wan.MembersAt(ip), local)...)
	}
	members = slices.DeleteFunc(members, func(m gossip.Member) bool { return m.Status != gossip.StatusAlive })
	if len(members) != 1 {
		return ""
	}
	return members[0].Name
}

// hasServerAt reports whether a server of any datacenter has this IP address. Failed servers count, because they may be restarting.
func (d *directory) hasServerAt(address string) bool {
	ip, err := netip.ParseAddr(address)
	if err != nil {
		return false
	}
	return slices.ContainsFunc(d.lan.MembersAt(ip), gossip.Member.IsServer) || (d.wan != nil && len(d.wan.MembersAt(ip)) > 0)
}

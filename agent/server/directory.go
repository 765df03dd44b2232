package server

import (
	"net/netip"
	"slices"

	"lictor/catalog/clusterreg"
	"lictor/gossip"
	"lictor/internal/release"
	"lictor/raftstore"
)

// A directory looks up agents in the gossip pools.
type directory struct {
	nodeID, datacenter string       // of this server
	lan, wan           *gossip.Pool // wan is nil if WAN gossip is disabled
	pruned             prunedServers
}

// servers lists the servers that the LAN pool knows, or has just pruned.
func (d *directory) servers() []raftstore.Member {
	var out []raftstore.Member
	for _, m := range d.lan.Members() {
		if m.Recognized && m.Meta.Server {
			out = append(out, serverOf(m))
		}
	}
	return d.pruned.addTo(out)
}

// nameOf returns the node name of the LAN member with this ID, or "".
func (d *directory) nameOf(id string) string {
	for _, m := range d.lan.Members() {
		if m.Meta.ID == id {
			return m.Name
		}
	}
	return ""
}

// releaseOf implements raftstore.FeatureGate.ReleaseOf.
func (d *directory) releaseOf(id string) string {
	if id == d.nodeID {
		return release.Current
	}
	return serverRelease(d.lan.Members(), id)
}

// peeringAddresses lists the servers' gRPC TLS addresses. It includes failed servers, which may lead by the time a peer dials.
func (d *directory) peeringAddresses() (addresses []string) {
	for _, m := range d.lan.Members() {
		if port := m.Meta.Ports.GRPCTLS; m.Recognized && m.Meta.Server && port > 0 && m.Status != gossip.StatusLeft {
			addresses = append(addresses, netip.AddrPortFrom(m.Addr, uint16(port)).String())
		}
	}
	slices.Sort(addresses)
	return slices.Compact(addresses)
}

// registrationMembers implements clusterreg.TTLConfig.Members.
func (d *directory) registrationMembers() []clusterreg.Member {
	var members []clusterreg.Member
	for _, m := range d.lan.Members() {
		if m.Meta.ClusterRegistration {
			members = append(members, clusterreg.Member{Name: m.Name, Server: m.Meta.Server, Alive: m.Status == gossip.StatusAlive})
		}
	}
	return members
}

// nodeNames returns the names of the live LAN and WAN members by address. An address that several members share has no name.
func (d *directory) nodeNames() map[string]string {
	members := d.lan.Members()
	if d.wan != nil {
		for _, m := range d.wan.Members() {
			if m.Meta.Datacenter != d.datacenter {
				members = append(members, m)
			}
		}
	}
	names := make(map[string]string, len(members))
	for _, m := range members {
		if m.Status != gossip.StatusAlive {
			continue
		}
		address := m.Addr.Unmap().String()
		if _, shared := names[address]; shared {
			m.Name = ""
		}
		names[address] = m.Name
	}
	return names
}

package join

import (
	"net/netip"
	"slices"

	"lictor/gossip"
	"lictor/internal/enrollment"
)

// EnrolledGoal is the WAN goal of an enrolled server: to see the live servers of its own datacenter, and a server of each other one.
type EnrolledGoal struct {
	LAN, WAN   *gossip.Pool
	Datacenter string
	Federation func() *enrollment.Federation
}

func (g EnrolledGoal) Unmet() string {
	reason, _ := g.missing()
	return reason
}

// Addresses returns where the missing servers should be.
func (g EnrolledGoal) Addresses() []string {
	_, addresses := g.missing()
	return addresses
}

func (g EnrolledGoal) missing() (reason string, addresses []string) {
	live := slices.DeleteFunc(g.WAN.Servers(), func(m gossip.Member) bool { return m.Status != gossip.StatusAlive })
	for _, local := range g.LAN.Servers() {
		if local.Status == gossip.StatusAlive && !slices.ContainsFunc(live, func(m gossip.Member) bool { return m.Meta.ID == local.Meta.ID }) {
			reason = "the server " + local.Name + " is not in the WAN pool"
			addresses = append(addresses, netip.AddrPortFrom(local.Addr, uint16(local.Meta.Ports.Server)).String())
		}
	}
	for _, other := range g.Federation().Others(g.Datacenter) {
		isThere := func(m gossip.Member) bool { return m.Meta.Datacenter == other.Name }
		if len(other.Servers) > 0 && !slices.ContainsFunc(live, isThere) {
			reason, addresses = "no server is alive in datacenter "+other.Name, append(addresses, other.Servers...)
		}
	}
	return reason, addresses
}

// check accepts any pool. Only members of the federation have the WAN key, and a rebuilt one joins only after its restore.
func (EnrolledGoal) check([]gossip.Member) error { return nil }

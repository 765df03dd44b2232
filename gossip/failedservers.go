package gossip

import (
	"maps"
	"net/netip"
	"sync/atomic"
)

// failedServers tracks the failed LAN servers until they are reaped. Memberlist gossips to a failed member for 30 s, so a server that
// returns would learn the members of the cluster that this agent has joined meanwhile. admission.mu guards byName.
type failedServers struct {
	byName  map[string]peer
	foreign atomic.Pointer[map[netip.AddrPort]bool]
}

// observe applies a member event, given the live members and the cluster ID after it.
func (f *failedServers) observe(e Event, alive map[string]peer, cluster string) {
	m := e.Member
	switch {
	case e.Type == MemberFail && m.Meta.ClusterID != "" && !hasPeerAt(alive, m.AddrPort()):
		f.byName[m.Name] = peerOf(m.AddrPort(), m.Meta)
	case len(f.byName) == 0:
		return
	case e.Type == MemberReap:
		delete(f.byName, m.Name)
	case e.Type == MemberJoin || e.Type == MemberUpdate:
		maps.DeleteFunc(f.byName, func(name string, p peer) bool { return name == m.Name || p.addr == m.AddrPort() })
	}
	foreign := map[netip.AddrPort]bool{}
	for _, p := range f.byName {
		if cluster != "" && p.cluster != cluster {
			foreign[p.addr] = true
		}
	}
	f.foreign.Store(&foreign)
}

// isForeign reports whether addr belongs to a failed server of another cluster. It runs for every packet and takes no lock.
func (f *failedServers) isForeign(addr netip.AddrPort) bool {
	foreign := f.foreign.Load()
	return foreign != nil && (*foreign)[addr]
}

func hasPeerAt(peers map[string]peer, addr netip.AddrPort) bool {
	for _, p := range peers {
		if p.addr == addr {
			return true
		}
	}
	return false
}

package server

import (
	"net/netip"
	"slices"
	"sync"
	"time"

	"lictor/gossip"
	"lictor/internal/foundation/consulversion"
	"lictor/internal/rpc"
)

// oldestClientTTL limits how often consulClients reads the whole member list.
const oldestClientTTL = time.Second

// consulClients finds the versions of Consul client agents in gossip, because their RPCs carry none.
type consulClients struct {
	lan, wan *gossip.Pool // wan is nil if WAN gossip is disabled

	mu     sync.Mutex // guards the fields below
	oldest consulversion.Version
	readAt time.Time
}

// versionAt implements consulwire.Adapter.ClientVersion. A caller that does not connect from its advertised address, as behind
// NAT, counts as the oldest client. A caller behind a mesh gateway is a server.
func (c *consulClients) versionAt(source string) consulversion.Version {
	if rpc.IsGatewayPeer(source) {
		return consulversion.Version{}
	}
	if addr, err := netip.ParseAddr(source); err == nil {
		if v := oldestConsulClient(c.lan.MembersAt(addr.Unmap())); !v.IsZero() {
			return v
		}
		if c.wan != nil && slices.ContainsFunc(c.wan.MembersAt(addr.Unmap()), func(m gossip.Member) bool { return m.ConsulServer }) {
			return consulversion.Version{}
		}
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if time.Since(c.readAt) >= oldestClientTTL {
		c.oldest, c.readAt = oldestConsulClient(c.lan.Members()), time.Now()
	}
	return c.oldest
}

func oldestConsulClient(members []gossip.Member) consulversion.Version {
	var builds []string
	for _, m := range members {
		if !m.Meta.Lictor && !m.IsServer() && m.Status != gossip.StatusLeft {
			builds = append(builds, m.Meta.Build)
		}
	}
	return consulversion.OldestOf(builds)
}

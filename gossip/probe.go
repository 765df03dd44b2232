package gossip

import (
	"net"
	"net/netip"
	"time"

	"lictor/internal/foundation/fanout"
)

// Responding pings members directly, all at once, and returns the names of those that respond within the probe timeout.
// Their status in the pool does not matter.
func (p *Pool) Responding(members []Member) map[string]bool {
	responding := map[string]bool{}
	s, err := p.running()
	if err != nil {
		return responding
	}
	_, errs := fanout.Call(members, func(m Member) (time.Duration, error) {
		return s.Memberlist().Ping(m.Name, net.UDPAddrFromAddrPort(netip.AddrPortFrom(m.Addr, m.Port)))
	})
	for i, err := range errs {
		if err == nil {
			responding[members[i].Name] = true
		}
	}
	return responding
}

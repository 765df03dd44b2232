package gossip

import (
	"net"
	"net/netip"
	"sync"
)

// Responding pings members directly, all at once, and returns the names of those that respond within the probe timeout.
// Their status in the pool does not matter.
func (p *Pool) Responding(members []Member) map[string]bool {
	responding := map[string]bool{}
	s, err := p.running()
	if err != nil {
		return responding
	}
	var mu sync.Mutex // guards responding
	var pings sync.WaitGroup
	for _, m := range members {
		pings.Go(func() {
			if _, err := s.Memberlist().Ping(m.Name, net.UDPAddrFromAddrPort(netip.AddrPortFrom(m.Addr, m.Port))); err == nil {
				mu.Lock()
				defer mu.Unlock()
				responding[m.Name] = true
			}
		})
	}
	pings.Wait()
	return responding
}

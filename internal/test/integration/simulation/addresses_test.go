package simulation

import (
	"net/netip"
	"time"
)

// nextAddress returns an address for the node that no agent has used.
func (n *node) nextAddress() string {
	octets := netip.MustParseAddr(n.Addr).As4()
	octets[3] += 16 // more than the agents of a datacenter
	return netip.AddrFrom4(octets).String()
}

// startJoining starts an agent that knows no LAN member apart from the given retry_join addresses.
func (n *node) startJoining(addresses []string) {
	n.RemoveRejoinList("local")
	n.RetryJoin = addresses
	n.start()
	n.RetryJoin = nil
}

func (s *simulation) serverAddresses(dc string) (addresses []string) {
	for _, n := range s.servers(dc) {
		addresses = append(addresses, n.Addr)
	}
	return addresses
}

// changeAddress stops an agent, which restarts with its data at a new address.
func (s *simulation) changeAddress(n *node) {
	s.beginOutage(n)
	n.stop(n.Kill)
	if !raceEnabled || !n.Server { // moving a follower triggers a data race inside hashicorp/raft; see docs/internals/raft.md
		n.Addr = n.nextAddress()
	}
}

// startBeforeNetwork starts a server that can join only itself at first. The others do not know its address.
func (s *simulation) startBeforeNetwork(n *node) {
	s.changeAddress(n)
	s.Net.Isolate(n.Addr)
	n.startJoining(s.serverAddresses(n.dc))
	time.Sleep(between(s.rng, 22*time.Second, 30*time.Second)) // the first join times out for both other servers
}

// replaceServerHosts moves the volumes of all servers to new hosts, which know no client agent. The fake network has no DNS, so one
// client lists both the old and the new addresses.
func (s *simulation) replaceServerHosts(n *node) {
	s.outages.begin(n.dc)
	addresses := s.serverAddresses(n.dc)
	client := s.nodesWhere(func(other *node) bool { return other.dc == n.dc && !other.Server })[0]
	s.beginOutage(client)
	client.stop(client.Shutdown)
	s.Net.Host(n.nextAddress()) // refuses connections, so that the client's first join ends at once
	client.startJoining(append(addresses, n.nextAddress()))
	time.Sleep(2 * time.Second)
	s.powerOffServers(n)
	for _, server := range s.servers(n.dc) {
		s.changeAddress(server)
	}
	for _, server := range s.servers(n.dc) {
		server.startJoining(s.serverAddresses(n.dc))
	}
}

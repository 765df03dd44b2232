package config

import "net/netip"

// Endpoints are all addresses of an agent, resolved and with their ports.
type Endpoints struct {
	HTTP    []Listen `debug:"HTTPAddrs"`    // empty if disabled
	HTTPS   []Listen `debug:"HTTPSAddrs"`   // empty if disabled
	DNS     []Listen `debug:"DNSAddrs"`     // each for UDP and TCP; empty if disabled
	GRPC    []Listen `debug:"GRPCAddrs"`    // empty if disabled
	GRPCTLS []Listen `debug:"GRPCTLSAddrs"` // empty if disabled

	Bind         netip.Addr `debug:"BindAddr"`         // for gossip and RPC; may be unspecified (0.0.0.0)
	Advertise    netip.Addr `debug:"AdvertiseAddrLAN"` // within the datacenter; never unspecified
	AdvertiseWAN netip.Addr `debug:"AdvertiseAddrWAN"` // to other datacenters; never unspecified

	SerfBindLAN      netip.AddrPort `debug:"SerfBindAddrLAN"`
	SerfBindWAN      netip.AddrPort `debug:"SerfBindAddrWAN"` // invalid if disabled
	SerfAdvertiseLAN netip.AddrPort `debug:"SerfAdvertiseAddrLAN"`
	SerfAdvertiseWAN netip.AddrPort `debug:"SerfAdvertiseAddrWAN"` // invalid if disabled
	RPCBind          netip.AddrPort `debug:"RPCBindAddr"`          // for RPC and Raft
	RPCAdvertise     netip.AddrPort `debug:"RPCAdvertiseAddr"`     // for RPC and Raft

	// Tagged are the node's addresses in the catalog: lan, lan_ipv4, wan, wan_ipv4 (or _ipv6), and tagged_addresses.
	Tagged map[string]string `debug:"TaggedAddresses"`
	Client []netip.Addr      `debug:"ClientAddrs"` // from client_addr
}

// A Listen is a listener address: Network "tcp" with "ip:port", or "unix" with a path.
type Listen struct {
	Network string
	Address string
}

// String returns the address as a URL, such as "tcp://127.0.0.1:8500".
func (l Listen) String() string { return l.Network + "://" + l.Address }

// assemble combines the resolved addresses with their ports.
func (e *Endpoints) assemble(p *Ports, server bool) {
	at := func(addr netip.Addr, port int) netip.AddrPort {
		if port <= 0 || port > 65535 {
			return netip.AddrPort{}
		}
		return netip.AddrPortFrom(addr, uint16(port))
	}
	e.SerfAdvertiseLAN = at(e.Advertise, p.SerfLAN)
	e.RPCBind, e.RPCAdvertise = at(e.Bind, p.Server), at(e.Advertise, p.Server)
	e.SerfBindLAN = at(e.SerfBindLAN.Addr(), p.SerfLAN)
	e.SerfBindWAN = at(e.SerfBindWAN.Addr(), p.SerfWAN)
	if server {
		e.SerfAdvertiseWAN = at(e.AdvertiseWAN, p.SerfWAN)
	} else {
		e.SerfBindWAN = netip.AddrPort{}
	}
}

// checkPortConflicts rejects two listeners with the same port on overlapping addresses.
func (e *Endpoints) checkPortConflicts(r *report, server bool) {
	type claim struct {
		key  string
		addr netip.AddrPort
	}
	var claims []claim
	add := func(key string, addr netip.AddrPort) {
		for _, c := range claims {
			if c.key != key && addr.Port() == c.addr.Port() && overlap(addr.Addr(), c.addr.Addr()) {
				r.reject(key, "port %d is already used by %s", addr.Port(), c.key)
				return
			}
		}
		claims = append(claims, claim{key, addr})
	}
	clients := []struct {
		key string
		on  []Listen
	}{
		{"ports.http", e.HTTP}, {"ports.https", e.HTTPS}, {"ports.dns", e.DNS}, // a conflicting gRPC port is left closed instead
	}
	for _, c := range clients {
		for _, l := range c.on {
			if addr, err := netip.ParseAddrPort(l.Address); err == nil {
				add(c.key, addr)
			}
		}
	}
	for key, addr := range map[string]netip.AddrPort{"ports.serf_lan": e.SerfBindLAN, "ports.serf_wan": e.SerfBindWAN} {
		if addr.IsValid() {
			add(key, addr)
		}
	}
	if server && e.RPCBind.IsValid() {
		add("ports.server", e.RPCBind)
	}
}

func overlap(a, b netip.Addr) bool { return a == b || a.IsUnspecified() || b.IsUnspecified() }

// setTagged computes the node's tagged addresses.
func (e *Endpoints) setTagged(n *Network) {
	e.Tagged = map[string]string{"lan": e.Advertise.String(), "wan": e.AdvertiseWAN.String()}
	family := func(addr netip.Addr) string {
		if addr.Is4() {
			return "ipv4"
		}
		return "ipv6"
	}
	e.Tagged["lan_"+family(e.Advertise)] = e.Advertise.String()
	e.Tagged["wan_"+family(e.AdvertiseWAN)] = e.AdvertiseWAN.String()
	for name, address := range map[string]string{
		"lan_ipv4": n.AdvertiseV4, "lan_ipv6": n.AdvertiseV6, "wan_ipv4": n.AdvertiseWANV4, "wan_ipv6": n.AdvertiseWANV6,
	} {
		if address != "" {
			e.Tagged[name] = address
		}
	}
	for name, address := range n.Tagged {
		e.Tagged[name] = address
	}
}

package dnsserver

import (
	"cmp"
	"net/netip"
	"strings"

	"github.com/miekg/dns"

	"lictor/catalog"
)

// An addressSet holds the addresses of a node or service instance on one network, LAN or WAN. Any may be empty.
type addressSet struct {
	primary    string // an IP address or a hostname
	ipv4, ipv6 string
}

// newAddressSet collects the LAN or WAN addresses from a registered address and its tagged addresses. For each family, the
// "wan" address comes first, then a tagged address of that family, then the registered address. Agents fill "wan_ipv4" with a
// service's LAN address, so it must not override "wan".
func newAddressSet(registered string, tagged func(string) string, wan bool) addressSet {
	set, explicit := addressSet{registered, tagged("lan_ipv4"), tagged("lan_ipv6")}, false
	if wan {
		set, explicit = addressSet{cmp.Or(tagged("wan"), registered), tagged("wan_ipv4"), tagged("wan_ipv6")}, tagged("wan") != ""
	}
	switch ip := parseIP(set.primary); {
	case ip.Is4() && (explicit || !parseIP(set.ipv4).Is4()):
		set.ipv4 = set.primary
	case ip.Is6() && (explicit || !parseIP(set.ipv6).Is6()):
		set.ipv6 = set.primary
	}
	return set
}

// forType returns the best address for a query type, which may be of the wrong family if there is no other.
// Types that accept both families, such as SRV and ANY, prefer a valid IPv6 address.
func (s addressSet) forType(qtype uint16) string {
	if qtype == dns.TypeAAAA || qtype != dns.TypeA && parseIP(s.ipv6).Is6() {
		return cmp.Or(s.ipv6, s.primary)
	}
	return cmp.Or(s.ipv4, s.primary)
}

// An endpoint is the location of a node or service instance in a response. At most one of ip and host is set.
type endpoint struct {
	ip          netip.Addr
	host        string // fully qualified
	port        int
	nodePrimary bool // the node's primary address is in use, so an SRV record can target the node's name
}

// parseEndpoint parses an IP address or hostname. It returns the zero endpoint for anything else.
func parseEndpoint(address string) endpoint {
	if ip := parseIP(address); ip.IsValid() {
		return endpoint{ip: ip}
	}
	if _, ok := dns.IsDomainName(address); ok {
		return endpoint{host: dns.Fqdn(address)}
	}
	return endpoint{}
}

// parseIP returns the zero Addr if address is not an IP address.
func parseIP(address string) netip.Addr {
	if address == "" {
		return netip.Addr{} // the common case; avoids allocating an error
	}
	ip, _ := netip.ParseAddr(address)
	return ip.Unmap()
}

// useWAN reports whether translate_wan_addrs applies: it is enabled and the result is from a remote datacenter.
func (t *resolution) useWAN() bool {
	return t.settings.TranslateWANAddrs && t.scope.Datacenter != ""
}

// nodeEndpoint selects a node's address for this query.
func (t *resolution) nodeEndpoint(n *catalog.Node) endpoint {
	set := newAddressSet(n.Address, func(tag string) string { return n.TaggedAddresses[tag] }, t.useWAN())
	address := set.forType(t.qtype)
	e := parseEndpoint(address)
	e.nodePrimary = address == set.primary
	return e
}

// instanceEndpoint selects an instance's address and port for this query. It falls back to the node's address
// if the service has none, or if the service's address is the queried name, which would be a CNAME loop.
func (t *resolution) instanceEndpoint(i *Instance) endpoint {
	tagged := i.Service.TaggedAddresses
	set := newAddressSet(i.Service.Address, func(tag string) string { return tagged[tag].Address }, t.useWAN())
	address := set.forType(t.qtype)
	e := parseEndpoint(address)
	if address == "" || strings.EqualFold(e.host, t.owner) {
		e = t.nodeEndpoint(i.Node)
	}
	e.port = i.Service.Port
	if p, ok := i.Service.findPort(t.name.port); ok && !p.Default {
		e.port = p.Port // the WAN port translates only the default port
	} else if t.useWAN() {
		e.port = cmp.Or(tagged["wan"].Port, e.port)
	}
	return e
}

package config

import (
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strconv"
	"strings"

	"github.com/hashicorp/go-sockaddr/template"
)

// A resolver turns the address keys of a configuration into Endpoints.
type resolver struct {
	report   *report
	detector *detector
	// serveAdvertised adds the address at which other hosts reach the agent to client_addr.
	serveAdvertised bool
}

// resolve evaluates address templates, applies defaults and fills in Endpoints. It replaces each template in n with its result.
func (s *resolver) resolve(n *Network, server bool) {
	before := len(s.report.problems)
	e := &n.Endpoints
	e.Bind = s.singleAddr("bind_addr", &n.Bind)
	e.Client = s.clientAddrs(&n.Client)
	e.SerfBindLAN = s.gossipBindAddr("serf_lan", &n.SerfLAN, e.Bind)
	e.SerfBindWAN = s.gossipBindAddr("serf_wan", &n.SerfWAN, e.Bind)
	if e.Bind.IsValid() {
		s.familyAddrs(n)
		s.advertise(n, server)
		s.extendClientAddrs(n)
		s.checkGossipBind("serf_lan", e.SerfBindLAN.Addr(), e.Bind, e.Advertise)
		s.checkGossipBind("serf_wan", e.SerfBindWAN.Addr(), e.Bind, e.AdvertiseWAN)
	}
	for _, c := range []struct {
		key  string
		text *string
		port int
		to   *[]Listen
	}{
		{"addresses.dns", &n.Addresses.DNS, n.Ports.DNS, &e.DNS},
		{"addresses.http", &n.Addresses.HTTP, n.Ports.HTTP, &e.HTTP},
		{"addresses.https", &n.Addresses.HTTPS, n.Ports.HTTPS, &e.HTTPS},
		{"addresses.grpc", &n.Addresses.GRPC, n.Ports.GRPC, &e.GRPC},
		{"addresses.grpc_tls", &n.Addresses.GRPCTLS, n.Ports.GRPCTLS, &e.GRPCTLS},
	} {
		*c.to = s.listens(c.key, c.text, c.port, e.Client)
	}
	if len(s.report.problems) > before {
		return
	}
	e.assemble(&n.Ports, server)
	e.setTagged(n)
	e.checkPortConflicts(s.report, server)
}

// clientAddrs resolves client_addr, which may yield no address.
func (s *resolver) clientAddrs(text *string) []netip.Addr {
	if yieldsNothing(*text) {
		s.report.warnKey("client_addr", "yields no address: HTTP and DNS listen only on addresses set in the addresses block")
		return nil
	}
	return s.addrList("client_addr", text)
}

// extendClientAddrs applies serveAdvertised. Behind NAT the advertise address cannot be bound, so bind_addr takes its place.
func (s *resolver) extendClientAddrs(n *Network) {
	if !s.serveAdvertised {
		return
	}
	e := &n.Endpoints
	addr := e.Bind
	if addr.IsUnspecified() {
		host, _ := s.detector.interfaces() // without the list, bind_addr is the only address known to work
		if e.Advertise.IsLoopback() || slices.ContainsFunc(host, func(h HostAddr) bool { return h.Addr == e.Advertise }) {
			addr = e.Advertise
		}
	}
	if !slices.Contains(e.Client, addr) {
		e.Client = append(e.Client, addr)
		n.Client += " " + addr.String()
	}
}

// yieldsNothing reports whether text is blank, or a valid template with a blank result.
func yieldsNothing(text string) bool {
	var err error
	if strings.Contains(text, "{{") {
		text, err = template.Parse(text)
	}
	return err == nil && strings.TrimSpace(text) == ""
}

// hasOptionalAddr reports whether an optional key is set. It clears a template that yields no address.
func (s *resolver) hasOptionalAddr(key string, text *string) bool {
	if *text != "" && yieldsNothing(*text) {
		s.report.warnKey(key, "yields no address on this host, and is ignored")
		*text = ""
	}
	return *text != ""
}

// familyAddrs resolves the advertise keys that are specific to IPv4 or IPv6.
func (s *resolver) familyAddrs(n *Network) {
	for _, key := range []struct {
		name string
		text *string
	}{
		{"advertise_addr_ipv4", &n.AdvertiseV4}, {"advertise_addr_ipv6", &n.AdvertiseV6},
		{"advertise_addr_wan_ipv4", &n.AdvertiseWANV4}, {"advertise_addr_wan_ipv6", &n.AdvertiseWANV6},
	} {
		if !s.hasOptionalAddr(key.name, key.text) {
			continue
		}
		addr := s.advertiseAddr(key.name, key.text)
		if addr.IsValid() && addr.Is4() != strings.HasSuffix(key.name, "4") {
			s.report.reject(key.name, "is %s, which is in the wrong address family", addr)
		}
	}
}

// advertise resolves the LAN and WAN advertise addresses. Beside a specific bind_addr, the keys for one IP version only set tagged addresses.
func (s *resolver) advertise(n *Network, server bool) {
	e := &n.Endpoints
	family := []string{n.AdvertiseV4, n.AdvertiseV6}
	if !e.Bind.Is4() {
		family = []string{n.AdvertiseV6, n.AdvertiseV4}
	}
	switch lan := firstServed(e.SerfBindLAN.Addr(), family...); {
	case n.Advertise != "":
		e.Advertise = s.advertiseAddr("advertise_addr", &n.Advertise)
	case !e.Bind.IsUnspecified():
		e.Advertise = e.Bind
	case lan.IsValid():
		e.Advertise = lan
	default:
		e.Advertise = s.detector.detect(e.Bind.Is4())
	}
	e.AdvertiseWAN = e.Advertise
	var wanListener netip.Addr // without WAN gossip, the address is only published in the catalog
	if server && n.Ports.SerfWAN > 0 {
		wanListener = e.SerfBindWAN.Addr()
	}
	if s.hasOptionalAddr("advertise_addr_wan", &n.AdvertiseWAN) {
		e.AdvertiseWAN = s.advertiseAddr("advertise_addr_wan", &n.AdvertiseWAN)
	} else if wan := firstServed(wanListener, n.AdvertiseWANV4, n.AdvertiseWANV6); wan.IsValid() && e.Bind.IsUnspecified() {
		e.AdvertiseWAN = wan
	}
}

// firstServed returns the first text that is an IP address in a family that listener serves. A wildcard serves both.
func firstServed(listener netip.Addr, texts ...string) netip.Addr {
	for _, text := range texts {
		if addr, err := netip.ParseAddr(text); err == nil && (!isSpecific(listener) || addr.Unmap().Is4() == listener.Is4()) {
			return addr
		}
	}
	return netip.Addr{}
}

// gossipBindAddr resolves a pool's bind address. Endpoints.assemble adds the port.
func (s *resolver) gossipBindAddr(key string, text *string, bind netip.Addr) netip.AddrPort {
	if *text != "" {
		bind = s.singleAddr(key, text)
	}
	return netip.AddrPortFrom(bind, 0)
}

// checkGossipBind warns about a pool that advertises bind_addr but listens elsewhere.
func (s *resolver) checkGossipBind(key string, listener, bind, advertised netip.Addr) {
	if listener != bind && bind == advertised && isSpecific(listener) && isSpecific(bind) {
		s.report.warn("%s is %s, but gossip does not listen on the advertised address %s: set advertise_addr or advertise_addr_wan", key, listener, bind)
	}
}

// isSpecific reports whether addr is valid and not a wildcard.
func isSpecific(addr netip.Addr) bool { return addr.IsValid() && !addr.IsUnspecified() }

// advertiseAddr resolves a key to one address and rejects a wildcard.
func (s *resolver) advertiseAddr(key string, text *string) netip.Addr {
	addr := s.singleAddr(key, text)
	if addr.IsValid() && addr.IsUnspecified() {
		s.report.reject(key, "is %s, which no other agent can reach: set the address of one interface", addr)
		return netip.Addr{}
	}
	return addr
}

// singleAddr resolves a key to exactly one IP address.
func (s *resolver) singleAddr(key string, text *string) netip.Addr {
	all := s.addrList(key, text)
	if len(all) > 1 {
		s.report.reject(key, "gives several addresses (%s), but must give one", *text)
	}
	if len(all) != 1 {
		return netip.Addr{}
	}
	return all[0]
}

// addrList resolves a key to one or more IP addresses.
func (s *resolver) addrList(key string, text *string) []netip.Addr {
	words := s.expand(key, text)
	var all []netip.Addr
	for _, word := range words {
		addr, err := netip.ParseAddr(strings.Trim(word, "[]"))
		if err != nil {
			s.report.reject(key, "contains %q, which is not an IP address", word)
			return nil
		}
		all = append(all, addr.Unmap())
	}
	return all
}

// evaluate returns the addresses that a template yields on this host, or an error if there are none.
func evaluate(text string) ([]string, error) {
	out, err := template.Parse(text)
	if err != nil {
		return nil, fmt.Errorf("failed to evaluate template %q: %w", text, err)
	}
	found := strings.Fields(out)
	if len(found) == 0 {
		return nil, fmt.Errorf("the template %q gives no address on this host", text)
	}
	return found, nil
}

// expand evaluates a key's templates and splits the result at white space.
func (s *resolver) expand(key string, text *string) []string {
	if strings.Contains(*text, "{{") {
		found, err := evaluate(*text)
		if err != nil {
			s.report.reject(key, "%v", err)
			return nil
		}
		*text = strings.Join(found, " ")
	}
	words := strings.Fields(*text)
	if len(words) == 0 {
		s.report.reject(key, "must not be empty")
	}
	return words
}

// listens returns the addresses of one listener. Unix sockets are included even if its port is disabled.
func (s *resolver) listens(key string, text *string, port int, client []netip.Addr) []Listen {
	var all []Listen
	var addrs []netip.Addr
	if *text == "" {
		addrs = client
	} else {
		for _, word := range s.expand(key, text) {
			if path, ok := strings.CutPrefix(word, "unix://"); ok {
				if key == "addresses.dns" || path == "" {
					s.report.reject(key, "%q cannot be used: expected an IP address", word)
				}
				all = append(all, Listen{Network: "unix", Address: path})
				continue
			}
			addrs = append(addrs, s.addrList(key, &word)...)
		}
	}
	if port <= 0 {
		return all
	}
	if i := slices.IndexFunc(addrs, netip.Addr.IsUnspecified); i >= 0 {
		addrs = addrs[i : i+1] // a wildcard listens on IPv4 and IPv6, so a second listener would conflict with it
	}
	for _, addr := range addrs {
		l := Listen{Network: "tcp", Address: net.JoinHostPort(addr.String(), strconv.Itoa(port))}
		if !slices.Contains(all, l) {
			all = append(all, l)
		}
	}
	return all
}

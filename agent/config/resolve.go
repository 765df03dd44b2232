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
	report     *report
	interfaces func() ([]net.Addr, error)
}

// resolve evaluates address templates, applies defaults and fills in Endpoints. It replaces each template in n with its result.
func (s *resolver) resolve(n *Network, server bool) {
	before := len(s.report.problems)
	e := &n.Endpoints
	e.Bind = s.singleAddr("bind_addr", &n.Bind)
	e.Client = s.clientAddrs(&n.Client)
	if e.Bind.IsValid() {
		s.advertise(n)
	}
	s.gossipBindAddrs(n)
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
	out, err := *text, error(nil)
	if strings.Contains(out, "{{") {
		out, err = template.Parse(out)
	}
	if err == nil && strings.TrimSpace(out) == "" {
		s.report.warnKey("client_addr", "yields no address: HTTP and DNS listen only on addresses set in the addresses block")
		return nil
	}
	return s.addrList("client_addr", text)
}

// advertise resolves the LAN and WAN advertise addresses.
func (s *resolver) advertise(n *Network) {
	e := &n.Endpoints
	for _, key := range []struct {
		name string
		text *string
	}{
		{"advertise_addr_ipv4", &n.AdvertiseV4}, {"advertise_addr_ipv6", &n.AdvertiseV6},
		{"advertise_addr_wan_ipv4", &n.AdvertiseWANV4}, {"advertise_addr_wan_ipv6", &n.AdvertiseWANV6},
	} {
		if *key.text == "" {
			continue
		}
		addr := s.advertiseAddr(key.name, key.text)
		if addr.IsValid() && addr.Is4() != strings.HasSuffix(key.name, "4") {
			s.report.reject(key.name, "is %s, which is in the wrong address family", addr)
		}
	}
	family := []string{n.AdvertiseV4, n.AdvertiseV6}
	if !e.Bind.Is4() {
		family = []string{n.AdvertiseV6, n.AdvertiseV4}
	}
	switch {
	case n.Advertise != "":
		e.Advertise = s.advertiseAddr("advertise_addr", &n.Advertise)
	case family[0] != "" || family[1] != "":
		e.Advertise = firstAddr(family...)
	case !e.Bind.IsUnspecified():
		e.Advertise = e.Bind
	default:
		e.Advertise = s.detect(e.Bind.Is4())
	}
	e.AdvertiseWAN = e.Advertise
	if n.AdvertiseWAN != "" {
		e.AdvertiseWAN = s.advertiseAddr("advertise_addr_wan", &n.AdvertiseWAN)
	} else if wan := firstAddr(n.AdvertiseWANV4, n.AdvertiseWANV6); wan.IsValid() {
		e.AdvertiseWAN = wan
	}
}

// firstAddr returns the first text that parses as an IP address.
func firstAddr(texts ...string) netip.Addr {
	for _, text := range texts {
		if addr, err := netip.ParseAddr(text); err == nil {
			return addr
		}
	}
	return netip.Addr{}
}

// gossipBindAddrs resolves the gossip bind addresses. Endpoints.assemble adds the ports.
func (s *resolver) gossipBindAddrs(n *Network) {
	for _, pool := range []struct {
		key        string
		text       *string
		to         *netip.AddrPort
		advertised netip.Addr
	}{
		{"serf_lan", &n.SerfLAN, &n.Endpoints.SerfBindLAN, n.Endpoints.Advertise}, {"serf_wan", &n.SerfWAN, &n.Endpoints.SerfBindWAN, n.Endpoints.AdvertiseWAN},
	} {
		addr := n.Endpoints.Bind
		if *pool.text != "" {
			addr = s.singleAddr(pool.key, pool.text)
		}
		*pool.to = netip.AddrPortFrom(addr, 0)
		if bind := n.Endpoints.Bind; addr != bind && bind == pool.advertised && isSpecific(addr) && isSpecific(bind) {
			s.report.warn("%s is %s, but gossip does not listen on the advertised address %s: set advertise_addr or advertise_addr_wan", pool.key, addr, bind)
		}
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
	for _, addr := range addrs {
		l := Listen{Network: "tcp", Address: net.JoinHostPort(addr.String(), strconv.Itoa(port))}
		if !slices.Contains(all, l) {
			all = append(all, l)
		}
	}
	return all
}

// detect returns the host's advertise address: its only private IPv4 address or, failing that, its only public one. For IPv6 it
// prefers a public address. Several candidates are an error; with none, it returns loopback.
func (s *resolver) detect(v4 bool) netip.Addr {
	loopback := netip.IPv6Loopback()
	if v4 {
		loopback = netip.AddrFrom4([4]byte{127, 0, 0, 1})
	}
	addrs, err := s.interfaces()
	if err != nil {
		s.report.reject("advertise_addr", "must be set: the addresses of this host cannot be found: %v", err)
		return loopback
	}
	candidates := advertiseCandidates(addrs, v4)
	switch {
	case len(candidates) == 1:
		return candidates[0]
	case len(candidates) == 0:
		s.report.warn("this host has no routable address: advertise_addr is %s", loopback)
		return loopback
	}
	names := make([]string, len(candidates))
	for i, addr := range candidates {
		names[i] = addr.String()
	}
	s.report.reject("advertise_addr", "must be set (or bind_addr): this host has several addresses: %s", strings.Join(names, ", "))
	return loopback
}

// advertiseCandidates returns the preferred global unicast addresses of one IP version.
func advertiseCandidates(addrs []net.Addr, v4 bool) []netip.Addr {
	var preferred, others []netip.Addr
	for _, a := range addrs {
		prefix, err := netip.ParsePrefix(a.String())
		if err != nil {
			continue
		}
		addr := prefix.Addr().Unmap()
		if addr.Is4() != v4 || !addr.IsGlobalUnicast() {
			continue
		}
		if addr.IsPrivate() == v4 {
			preferred = append(preferred, addr)
		} else {
			others = append(others, addr)
		}
	}
	if len(preferred) > 0 {
		return preferred
	}
	return others
}

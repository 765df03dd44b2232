package enrollment

import (
	"crypto/x509"
	"net"
	"net/netip"
	"regexp"
	"slices"
	"strings"

	"lictor/internal/rpc"
)

var (
	nodePattern = regexp.MustCompile(`^[A-Za-z0-9][\w.-]{0,127}$`)
	dnsPattern  = regexp.MustCompile(`^[a-z0-9_][a-z0-9_-]{0,62}(\.[a-z0-9_][a-z0-9_-]{0,62})*$`)
)

// ValidateNode returns an error unless a host can enroll under this name.
func ValidateNode(name string) error {
	if !nodePattern.MatchString(name) || strings.HasSuffix(name, ".") { // "a." and "a" are the same name in DNS
		return rpc.Errorf(rpc.Invalid, "a node name must begin with a letter or digit, must not end with a dot, "+
			"and can have at most 128 letters, digits, dots, dashes and underscores")
	}
	return nil
}

func validateRole(role string) error {
	if role != RoleServer && role != RoleClient {
		return rpc.Errorf(rpc.Invalid, "the role must be %q or %q", RoleServer, RoleClient)
	}
	return nil
}

// ServerName returns the name that only the certificates of a datacenter's servers have.
func ServerName(datacenter, domain string) string {
	return foldName(RoleServer + "." + datacenter + "." + domain)
}

func foldName(name string) string { return strings.ToLower(strings.TrimSuffix(name, ".")) }

func isDNSName(name string) bool {
	return len(name) <= 253 && dnsPattern.MatchString(name) && canonicalIP(name) == ""
}

func inDomain(name, domain string) bool { return name == domain || strings.HasSuffix(name, "."+domain) }

// canonicalIP returns "" unless text is the IP address of a host.
func canonicalIP(text string) string {
	ip, err := netip.ParseAddr(text)
	if err != nil || ip.IsUnspecified() {
		return ""
	}
	return ip.Unmap().WithZone("").String()
}

// distinct concatenates lists without duplicates.
func distinct(lists ...[]string) (all []string) {
	for _, s := range slices.Concat(lists...) {
		if !slices.Contains(all, s) {
			all = append(all, s)
		}
	}
	return all
}

// normalizeNames validates DNS names. With patterns, they may begin with "*.".
func normalizeNames(names []string, patterns bool) (all []string, err error) {
	for _, name := range names {
		name = foldName(name)
		if domain, isPattern := strings.CutPrefix(name, "*."); !isDNSName(domain) || (isPattern && !patterns) {
			return nil, rpc.Errorf(rpc.Invalid, "%.256q is not a DNS name", name)
		}
		if all = distinct(all, []string{name}); len(all) > maxNames {
			return nil, rpc.Errorf(rpc.Invalid, "at most %d DNS names are allowed", maxNames)
		}
	}
	return all, nil
}

// permits reports whether a CA's name constraint allows a name.
func permits(ca *x509.Certificate, name string) bool {
	return len(ca.PermittedDNSDomains) == 0 || slices.ContainsFunc(ca.PermittedDNSDomains, func(d string) bool { return inDomain(name, d) })
}

// expandNames replaces the "*" in a join token's names with the node's name, which may already have the domain.
func expandNames(patterns []string, node string) (names []string) {
	node = foldName(node)
	for _, name := range patterns {
		if suffix, ok := strings.CutPrefix(name, "*"); ok {
			name = strings.TrimSuffix(node, suffix) + suffix
		}
		names = append(names, name)
	}
	return names
}

// namesOf returns a host's DNS names besides those of its role.
func (s Settings) namesOf(h *Host) []string {
	node, local := foldName(h.Node), s.Datacenter+"."+s.Domain
	names := []string{node + ".node." + s.Domain, node + ".node." + local}
	if h.Role == RoleServer {
		names = slices.Concat(names, []string{"consul.service." + s.Domain, "consul.service." + local}, s.ServerNames, h.DNSNames)
		return slices.DeleteFunc(names, func(name string) bool { return !isDNSName(name) })
	}
	// server.node.consul and consul.service.node.consul would be the servers of a datacenter named "node".
	if inDomain(node, RoleServer) || inDomain(node, "service") || strings.HasPrefix(node, RoleServer+".") {
		names = nil
	}
	for _, name := range h.DNSNames {
		if !inDomain(name, s.Domain) {
			names = append(names, name)
		}
	}
	return slices.DeleteFunc(names, func(name string) bool { return !isDNSName(name) || slices.Contains(s.ServerNames, name) })
}

// addressesOf returns loopback and those of a host's addresses that are not reserved.
func addressesOf(h *Host, reserved []string) (ips []net.IP) {
	own := slices.DeleteFunc(distinct([]string{h.Address}, h.IPAddresses), func(a string) bool { return slices.Contains(reserved, a) })
	for _, address := range distinct([]string{"127.0.0.1", "::1"}, own) {
		if ip := net.ParseIP(address); ip != nil {
			ips = append(ips, ip)
		}
	}
	return ips
}

// namesFor returns those of the names that are node, alone or followed by a domain.
func namesFor(node string, names []string) []string {
	return slices.DeleteFunc(slices.Clone(names), func(name string) bool { return !strings.HasPrefix(name+".", foldName(node)+".") })
}

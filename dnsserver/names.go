package dnsserver

import (
	"encoding/hex"
	"net/netip"
	"slices"
	"strings"

	"github.com/miekg/dns"
)

// A nameKind is the kind of lookup that a query name selects.
type nameKind uint8

const (
	kindOutside nameKind = iota // outside the served domains
	kindInvalid                 // in a served domain, but not a valid lookup
	kindNode
	kindService
	kindConnect
	kindIngress
	kindVirtual
	kindQuery
	kindAddress
	kindReverse
)

// keywordKind returns the kind that a label such as "service" selects.
func keywordKind(label string) (nameKind, bool) {
	switch label {
	case "node":
		return kindNode, true
	case "service":
		return kindService, true
	case "connect":
		return kindConnect, true
	case "ingress":
		return kindIngress, true
	case "virtual":
		return kindVirtual, true
	case "query":
		return kindQuery, true
	case "addr":
		return kindAddress, true
	}
	return kindInvalid, false
}

// A name is a parsed, lowercase query name.
type name struct {
	kind       nameKind
	domain     string // the zone, such as "consul."
	target     string // of a node, service or prepared query
	tag        string
	port       string // a named port; "" is the default port
	datacenter string // "" is the local datacenter
	peer       string
	addr       netip.Addr
}

// parse parses a fully qualified name in presentation format. The domains must be fully qualified and lowercase.
func parse(fqdn string, domains []string) name {
	fqdn = strings.ToLower(fqdn)
	if addr, ok := parseReverse(fqdn); ok {
		return name{kind: kindReverse, domain: domains[0], addr: addr}
	}
	domain := matchDomain(fqdn, domains)
	if domain == "" {
		return name{kind: kindOutside}
	}
	n := parseLabels(labelsBefore(domain, fqdn))
	n.domain = domain
	return n
}

// labelsBefore returns the unescaped labels of a name, without those of the domain that contains it.
func labelsBefore(domain, fqdn string) []string {
	labels := dns.SplitDomainName(fqdn)
	labels = labels[:len(labels)-dns.CountLabel(domain)]
	for i, l := range labels {
		labels[i] = unescape(l)
	}
	return labels
}

// matchDomain returns the longest domain that contains the lowercase name, or "".
func matchDomain(fqdn string, domains []string) string {
	best := ""
	for _, d := range domains {
		if len(d) > len(best) && dns.IsSubDomain(d, fqdn) {
			best = d
		}
	}
	return best
}

// parseLabels parses the labels before the domain. The last keyword separates the target from the scope.
func parseLabels(labels []string) name {
	for i := len(labels) - 1; i >= 0; i-- {
		if i > 1 && i+1 < len(labels) && labels[i+1] == "port" && slices.Contains(labels[1:i], "service") {
			continue // a port name may be a keyword, such as "query"
		}
		if kind, ok := keywordKind(labels[i]); ok {
			return parseScope(parseTarget(kind, labels[:i]), labels[i+1:])
		}
		if i > 0 && strings.HasPrefix(labels[i], "_") { // _service._tag without a keyword
			return parseScope(parseTarget(kindService, labels[:i+1]), labels[i+1:])
		}
	}
	return name{kind: kindInvalid}
}

// parseTarget parses the labels before a keyword.
func parseTarget(kind nameKind, labels []string) name {
	if len(labels) == 0 {
		return name{kind: kindInvalid}
	}
	last := labels[len(labels)-1]
	switch kind {
	case kindNode, kindQuery:
		if service, _, ok := parseRFC2782(labels); ok && kind == kindQuery {
			return name{kind: kind, target: service}
		}
		return name{kind: kind, target: strings.Join(labels, ".")}
	case kindVirtual, kindAddress:
		if len(labels) > 1 {
			return name{kind: kindInvalid}
		}
		if kind == kindAddress {
			return parseHexAddress(last)
		}
		return name{kind: kind, target: last}
	}
	if service, tag, ok := parseRFC2782(labels); ok {
		return name{kind: kind, target: service, tag: tag}
	}
	return name{kind: kind, target: last, tag: strings.Join(labels[:len(labels)-1], ".")}
}

// parseRFC2782 parses _service._tag. The tag "tcp" means no tag.
func parseRFC2782(labels []string) (service, tag string, ok bool) {
	if len(labels) != 2 || !strings.HasPrefix(labels[0], "_") || !strings.HasPrefix(labels[1], "_") {
		return "", "", false
	}
	service, tag = labels[0][1:], labels[1][1:]
	if tag == "tcp" {
		tag = ""
	}
	return service, tag, service != ""
}

// parseDottedRFC2782 parses _query._protocol, where the name of the prepared query has dots.
func parseDottedRFC2782(target string) (query string, ok bool) {
	dot := strings.LastIndexByte(target, '.')
	if dot < 0 || target[0] != '_' || !strings.HasPrefix(target[dot:], "._") {
		return "", false
	}
	return target[1:dot], strings.Contains(target[:dot], ".")
}

// parseHexAddress parses a hex-encoded IP address, as used in SRV targets.
func parseHexAddress(label string) name {
	b, err := hex.DecodeString(label)
	if err != nil {
		return name{kind: kindInvalid}
	}
	addr, ok := netip.AddrFromSlice(b)
	if !ok {
		return name{kind: kindInvalid}
	}
	return name{kind: kindAddress, addr: addr}
}

// parseScope parses the labels after a keyword into n: a single datacenter (a peer, for virtual IPs), or pairs such as "dc1.dc". As
// in Consul CE, a name with a namespace, partition or sameness group does not exist, even if that is "default".
func parseScope(n name, labels []string) name {
	if n.kind == kindInvalid {
		return n
	}
	if len(labels) == 1 {
		if n.kind == kindVirtual {
			n.peer = labels[0]
		} else {
			n.datacenter = labels[0]
		}
		return n
	}
	if len(labels)%2 != 0 {
		return name{kind: kindInvalid}
	}
	for ; len(labels) > 0; labels = labels[2:] {
		switch value := labels[0]; labels[1] {
		case "dc":
			n.datacenter = value
		case "peer":
			n.peer = value
		case "port":
			if n.kind != kindService {
				return name{kind: kindInvalid}
			}
			n.port = value
		default:
			return name{kind: kindInvalid}
		}
	}
	return n
}

// parseReverse parses a name under in-addr.arpa or ip6.arpa.
func parseReverse(fqdn string) (netip.Addr, bool) {
	if front, ok := strings.CutSuffix(fqdn, ".in-addr.arpa."); ok {
		parts := strings.Split(front, ".")
		if len(parts) != 4 {
			return netip.Addr{}, false
		}
		addr, err := netip.ParseAddr(parts[3] + "." + parts[2] + "." + parts[1] + "." + parts[0])
		return addr, err == nil
	}
	front, ok := strings.CutSuffix(fqdn, ".ip6.arpa.")
	if !ok || len(front) != 63 {
		return netip.Addr{}, false
	}
	digits := make([]byte, 0, 32)
	for i := 62; i >= 0; i -= 2 {
		if i > 0 && front[i-1] != '.' {
			return netip.Addr{}, false
		}
		digits = append(digits, front[i])
	}
	var b [16]byte
	if _, err := hex.Decode(b[:], digits); err != nil {
		return netip.Addr{}, false
	}
	return netip.AddrFrom16(b), true
}

// unescape decodes the backslash escapes of a label in presentation format.
func unescape(label string) string {
	if !strings.Contains(label, `\`) {
		return label
	}
	var b strings.Builder
	for i := 0; i < len(label); i++ {
		c := label[i]
		if c == '\\' && i+3 < len(label) && isDigit(label[i+1]) && isDigit(label[i+2]) && isDigit(label[i+3]) {
			c = (label[i+1]-'0')*100 + (label[i+2]-'0')*10 + label[i+3] - '0'
			i += 3
		} else if c == '\\' && i+1 < len(label) {
			i++
			c = label[i]
		}
		b.WriteByte(c)
	}
	return b.String()
}

func isDigit(c byte) bool { return '0' <= c && c <= '9' }

// escape converts arbitrary bytes to presentation format. Dots remain label separators.
func escape(s string) string {
	plain := func(c byte) bool {
		return c == '-' || c == '_' || c == '.' || isDigit(c) || 'a' <= c|0x20 && c|0x20 <= 'z'
	}
	i := 0
	for i < len(s) && plain(s[i]) {
		i++
	}
	if i == len(s) {
		return s
	}
	var b strings.Builder
	for i := range len(s) {
		if c := s[i]; plain(c) {
			b.WriteByte(c)
		} else {
			b.Write([]byte{'\\', '0' + c/100, '0' + c/10%10, '0' + c%10})
		}
	}
	return b.String()
}

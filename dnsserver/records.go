package dnsserver

import (
	"encoding/hex"
	"maps"
	"net/netip"
	"slices"
	"strings"

	"github.com/miekg/dns"
)

// header returns a record header of class IN.
func header(owner string, rrtype uint16, ttl uint32) dns.RR_Header {
	return dns.RR_Header{Name: owner, Rrtype: rrtype, Class: dns.ClassINET, Ttl: ttl}
}

// addressRecord returns an A or AAAA record.
func addressRecord(owner string, addr netip.Addr, ttl uint32) dns.RR {
	if addr = addr.Unmap(); addr.Is4() {
		return &dns.A{Hdr: header(owner, dns.TypeA, ttl), A: addr.AsSlice()}
	}
	return &dns.AAAA{Hdr: header(owner, dns.TypeAAAA, ttl), AAAA: addr.AsSlice()}
}

func cname(owner, target string, ttl uint32) dns.RR {
	return &dns.CNAME{Hdr: header(owner, dns.TypeCNAME, ttl), Target: target}
}

// matchesType reports whether addr can answer a query of type qtype. As in Consul, TXT queries for services return addresses.
func matchesType(qtype uint16, addr netip.Addr) bool {
	switch qtype {
	case dns.TypeA:
		return addr.Unmap().Is4()
	case dns.TypeAAAA:
		return !addr.Unmap().Is4()
	}
	return qtype == dns.TypeANY || qtype == dns.TypeTXT
}

// hexName returns the .addr name that encodes addr. An address imported from a peer has no datacenter.
func hexName(addr netip.Addr, datacenter, domain string) string {
	if datacenter != "" {
		domain = escape(datacenter) + "." + domain
	}
	return hex.EncodeToString(addr.Unmap().AsSlice()) + ".addr." + domain
}

func nodeName(node, datacenter, domain string) string {
	return escape(node) + ".node." + escape(datacenter) + "." + domain
}

// metaRecords returns node metadata as TXT records: key=value, or only the value if the key starts with "rfc1035-".
func metaRecords(owner string, meta map[string]string, ttl uint32) []dns.RR {
	var out []dns.RR
	for _, k := range slices.Sorted(maps.Keys(meta)) {
		text := meta[k]
		if !strings.HasPrefix(strings.ToLower(k), "rfc1035-") {
			text = k + "=" + text
		}
		out = append(out, &dns.TXT{Hdr: header(owner, dns.TypeTXT, ttl), Txt: splitTXT(text)})
	}
	return out
}

// splitTXT splits text into character strings of at most 255 bytes, in presentation format.
func splitTXT(text string) []string {
	out := []string{}
	for {
		n := min(len(text), 255)
		out = append(out, strings.ReplaceAll(text[:n], `\`, `\\`))
		if text = text[n:]; text == "" {
			return out
		}
	}
}

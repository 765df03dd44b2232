package dnsserver

import (
	"net/netip"
	"slices"
	"testing"

	"github.com/miekg/dns"

	"lictor/catalog"
)

func TestSRVPrefersOnlyValidIPv6(t *testing.T) {
	for ipv6, want := range map[string]string{"2001:db8::1": "2001:db8::1", "10.0.0.6": "10.0.0.1", "host.example.com": "10.0.0.1"} {
		set := addressSet{primary: "10.0.0.1", ipv4: "10.0.0.1", ipv6: ipv6}
		if got := set.forType(dns.TypeSRV); got != want {
			t.Errorf("tagged IPv6 address %q: got %s, want %s", ipv6, got, want)
		}
	}
}

func TestTaggedAddressPrecedence(t *testing.T) {
	for _, c := range []struct {
		registered string
		tagged     map[string]string
		wan        bool
		qtype      uint16
		want       string
	}{
		{"10.0.0.1", map[string]string{"lan_ipv4": "10.0.0.4"}, false, dns.TypeA, "10.0.0.4"},
		{"10.0.0.1", map[string]string{"lan_ipv4": "10.0.0.4"}, false, dns.TypeSRV, "10.0.0.4"},
		{"10.0.0.1", map[string]string{"lan_ipv4": "not an address"}, false, dns.TypeA, "10.0.0.1"},
		{"2001:db8::1", map[string]string{"lan_ipv6": "2001:db8::2"}, false, dns.TypeAAAA, "2001:db8::2"},
		{"10.0.0.1", map[string]string{"wan_ipv4": "198.18.0.4"}, true, dns.TypeA, "198.18.0.4"},
		{"10.0.0.1", map[string]string{"wan_ipv4": "10.0.0.1", "wan": "198.18.0.1"}, true, dns.TypeA, "198.18.0.1"},
	} {
		if got := newAddressSet(c.registered, func(tag string) string { return c.tagged[tag] }, c.wan).forType(c.qtype); got != c.want {
			t.Errorf("%+v: got %s", c, got)
		}
	}
}

// Every instance on a node brings the node's TXT records, but only one brings its address.
func TestSRVHasTheAddressOfEveryTarget(t *testing.T) {
	const node = "n1.node.dc1.consul."
	txt, address := metaRecords(node, map[string]string{"rack": "a"}, 0), addressRecord(node, netip.MustParseAddr("10.0.0.1"), 0)
	srv := []dns.RR{&dns.SRV{Hdr: header("web.service.consul.", dns.TypeSRV, 0), Target: node}}
	r := &reply{keepOrder: true, groups: []recordGroup{{answer: srv, extra: txt}, {answer: srv, extra: append([]dns.RR{address}, txt...)}}}
	m := r.message(&query{name: "web.service.consul.", qtype: dns.TypeSRV, tcp: true}, &Settings{})
	if !slices.Equal(m.Extra, append(txt, address)) {
		t.Errorf("additional records: %v", m.Extra)
	}
}

func TestSRVTargetOfImportedAddressHasNoDatacenter(t *testing.T) {
	l := instanceList{seen: map[recordKey]int{}, resolution: &resolution{Server: &Server{}, settings: &Settings{}, qtype: dns.TypeSRV,
		owner: "web.service.west.peer.consul.", name: name{domain: "consul."}}}
	l.Datacenter = "dc1"
	l.add(&Instance{Node: &catalog.Node{Node: "n1", Datacenter: "dc2", PeerName: "west"}, Service: Service{Address: "10.0.0.2"}})
	target := l.groups[0].answer[0].(*dns.SRV).Target
	if target != "0a000002.addr.consul." {
		t.Errorf("got target %s", target)
	}
	for _, full := range []string{target, "0a000002.addr.dc1.consul."} {
		if n := parse(full, []string{"consul."}); n.kind != kindAddress || n.addr.String() != "10.0.0.2" {
			t.Errorf("%s: got %+v", full, n)
		}
	}
}

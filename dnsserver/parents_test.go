package dnsserver

import (
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
)

// A resolver with strict QNAME minimization asks for each parent of a name, and gives up at the first NXDOMAIN.
func TestFixedParentsOfValidNamesExist(t *testing.T) {
	s := testServer(t, sampleCatalog(), nil)
	want := []string{"NOERROR aa", missing[1]}
	for _, name := range []string{
		"web.service.consul", "n1.node.consul", "web.connect.consul", "web.ingress.consul", "web.virtual.consul", "q.query.consul",
		"7f000001.addr.dc1.consul", "web.Service.DC1.consul", "web.service.dc2.dc.consul", "n1.node.east.peer.consul",
		"web.service.metrics.port.consul", "web.service.metrics.port.dc2.dc.consul",
		"_web._tcp.service.consul", "_web._tcp.consul", "_web._tcp.dc1.consul", "_q._tcp.query.dc1.consul",
	} {
		for _, parent, ok := strings.Cut(name, "."); ok; _, parent, ok = strings.Cut(parent, ".") {
			for _, qtype := range []string{"A", "AAAA", "SRV", "TXT", "ANY"} {
				if got := responseLines(ask(t, s, question(parent, qtype), false)); !cmp.Equal(got, want) {
					t.Errorf("%s %s, a parent of %s: %s", parent, qtype, name, cmp.Diff(want, got))
				}
			}
		}
	}
	if got := responseLines(ask(t, s, question("service.alt.example", "A"), false)); got[0] != want[0] {
		t.Errorf("service.alt.example: %v", got)
	}
}

// Some resolvers end their search list at an empty NOERROR. With "consul" in that list, a name such as "query.monitoring" must fail.
func TestOtherNamesAreNoParents(t *testing.T) {
	s := testServer(t, sampleCatalog(), nil)
	for _, name := range []string{
		"web.consul", "web.dc1.consul", "query.monitoring.consul", "node.example.com.consul", "service.default.ns.consul", "ns.consul",
		"node.metrics.port.consul", "port.service.consul", "dc1.service.consul", "service.service.consul", "_udp.service.consul",
		"_tcp.node.consul", "_tcp.dc9.consul", "v1._tcp.service.consul", "_none._tcp.service.consul", "zz.addr.consul",
	} {
		if got := responseLines(ask(t, s, question(name, "A"), false)); !cmp.Equal(got, missing) {
			t.Errorf("%s: %s", name, cmp.Diff(missing, got))
		}
	}
}

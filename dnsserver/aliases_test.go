package dnsserver

import (
	"context"
	"fmt"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/miekg/dns"

	"lictor/catalog"
)

// alias registers a service instance whose address is a host name.
func (m *memory) alias(service, address string) {
	m.service(&catalog.Node{Node: "n", Address: "10.9.9.9"}, &catalog.Instance{Service: service, Address: address, Port: 80}, catalog.Passing)
}

func expectRecords(t *testing.T, s *Server, name, qtype string, want ...string) {
	t.Helper()
	if diff := cmp.Diff(want, responseLines(ask(t, s, question(name, qtype), false))[1:]); diff != "" {
		t.Errorf("%s %s: %s", name, qtype, diff)
	}
}

func TestHostNameAddresses(t *testing.T) {
	m := sampleCatalog()
	m.alias("chain", "inner.node.consul")
	m.alias("v6", "n6.node.consul")
	m.alias("ping", "pong.service.consul")
	m.alias("pong", "ping.service.consul")
	recursor, _ := upstream(t, dns.RcodeSuccess)
	s := testServer(t, m, func(s *Settings) {
		s.Recursors, s.ServiceTTL = []string{recursor}, map[string]time.Duration{"named": 5 * time.Second}
	})
	expectRecords(t, s, "named.service.consul", "A", "A named.service.consul. 5 IN CNAME target.example.com.", "A target.example.com. 5 IN A 192.0.2.1")
	expectRecords(t, s, "named.service.consul", "SRV", "A named.service.consul. 5 IN SRV 1 1 53 target.example.com.", "X target.example.com. 5 IN A 192.0.2.1")
	expectRecords(t, s, "nhost.node.consul", "A", "A host.example.com. 60 IN A 192.0.2.1", "A nhost.node.consul. 0 IN CNAME host.example.com.")
	expectRecords(t, s, "v6.service.consul", "SRV", "A v6.service.consul. 0 IN SRV 1 1 80 n6.node.consul.", "X n6.node.consul. 0 IN AAAA 2001:db8::1")
	expectRecords(t, s, "ping.service.consul", "A", "A ping.service.consul. 0 IN CNAME pong.service.consul.", "A pong.service.consul. 0 IN CNAME ping.service.consul.")
	expectRecords(t, s, "chain.service.consul", "SRV", "A chain.service.consul. 0 IN SRV 1 1 80 inner.node.consul.",
		"X inner.node.consul. 0 IN CNAME n2.node.consul.", "X n2.node.consul. 0 IN A 10.0.0.2")
}

func TestAliasIsTruncatedAmongAddresses(t *testing.T) {
	m := largeService(120, 0, false) // 60 IPv4 addresses
	m.alias("one", "big.service.consul")
	m.alias("two", "one.service.consul")
	m.node(&catalog.Node{Node: "one", Address: "big.service.consul"})
	for _, c := range []struct {
		name              string
		udpLimit, aLimit  int
		tcp               bool
		cnames, addresses int
		truncated         bool
	}{
		{"one.service.consul", 3, 0, false, 1, 2, true},
		{"one.node.consul", 3, 0, false, 1, 2, true},
		{"two.service.consul", 1, 0, false, 2, 1, true},
		{"one.service.consul", 0, 0, false, 1, 27, true},
		{"one.service.consul", 3, 1, false, 1, 1, false},
		{"two.service.consul", 3, 0, true, 2, 60, false},
	} {
		s := testServer(t, m, func(s *Settings) { s.UDPAnswerLimit, s.ARecordLimit, s.EnableTruncate = c.udpLimit, c.aLimit, true })
		got, types := ask(t, s, question(c.name, "A"), c.tcp), ""
		for _, rr := range got.Answer {
			types += dns.TypeToString[rr.Header().Rrtype] + " "
		}
		if types != strings.Repeat("CNAME ", c.cnames)+strings.Repeat("A ", c.addresses) || got.Truncated != c.truncated {
			t.Errorf("%+v: got %s, TC %t", c, types, got.Truncated)
		}
	}
	s := testServer(t, m, func(s *Settings) { s.UDPAnswerLimit = 3 })
	if got := ask(t, s, question("one.service.consul", "SRV"), false); len(got.Answer) != 1 || len(got.Extra) != 1 {
		t.Errorf("SRV target with many addresses: %v", got)
	}
}

func TestAliasWithoutRoomForAnAddressSetsTC(t *testing.T) {
	m := newMemory()
	long := func(c string) string { return strings.Repeat(strings.Repeat(c, 60)+".", 3) + c }
	m.alias("far", long("a")+".node.consul")
	m.node(&catalog.Node{Node: long("a"), Address: long("b") + ".node.consul"})
	m.node(&catalog.Node{Node: long("b"), Address: long("c") + ".node.consul"})
	m.node(&catalog.Node{Node: long("c"), Address: "10.0.0.1"})
	if got := ask(t, testServer(t, m, nil), question("far.service.consul", "A"), false); !got.Truncated {
		t.Errorf("got %v", got)
	}
}

func TestSRVWithSilentRecursor(t *testing.T) {
	p, err := net.ListenPacket("udp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer p.Close()
	m := newMemory()
	for i := range 100 {
		m.alias("db", fmt.Sprintf("db%d.example.test", i))
	}
	s := testServer(t, m, func(s *Settings) { s.Recursors, s.RecursorTimeout = []string{p.LocalAddr().String()}, time.Hour })
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	r := s.resolve(ctx, s.settings.Load(), &query{name: "db.service.consul.", qtype: dns.TypeSRV}, "")
	if len(r.groups) != 100 || ctx.Err() != nil {
		t.Errorf("%d SRV records, %v", len(r.groups), ctx.Err())
	}
}

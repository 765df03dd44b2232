package dnsserver

import (
	"slices"
	"strings"
	"testing"

	"github.com/miekg/dns"

	"lictor/catalog"
)

func TestPreferLocality(t *testing.T) {
	in := func(region, zone string) *catalog.Locality { return &catalog.Locality{Region: region, Zone: zone} }
	m := newMemory()
	for _, i := range []struct {
		address       string
		node, service *catalog.Locality
		status        string
	}{
		{"10.0.0.1", in("eu", "a"), nil, catalog.Passing},
		{"10.0.0.2", in("us", "a"), in("eu", "a"), catalog.Warning},
		{"10.0.0.3", in("eu", "b"), in("", ""), catalog.Passing},
		{"10.0.0.4", in("eu", "c"), nil, catalog.Critical},
		{"10.0.0.5", in("us", "a"), nil, catalog.Passing},
		{"10.0.0.6", nil, nil, catalog.Passing},
		{"fd00::7", in("ap", "a"), nil, catalog.Passing},
		{"host.example8", in("us", "a"), nil, catalog.Passing},
		{"host.example9", in("sa", "a"), nil, catalog.Passing},
	} {
		n := m.node(&catalog.Node{Node: "n" + i.address[len(i.address)-1:], Address: i.address, Locality: i.node})
		m.service(n, &catalog.Instance{ID: "web", Service: "web", Locality: i.service, Weights: &catalog.Weights{Passing: 1}}, i.status)
	}
	for name, tc := range map[string]struct {
		agent    *catalog.Locality
		minimum  int
		qtype    string
		want     string // the instances' numbers
		fallback bool
	}{
		"disabled":                  {in("", ""), 1, "A", "12356", false},
		"zone":                      {in("eu", "a"), 2, "A", "12", false},
		"zone name in other region": {in("us", "a"), 1, "A", "5", false},
		"too few in the zone":       {in("eu", "b"), 2, "A", "123", true},
		"zone is unhealthy":         {in("eu", "c"), 1, "A", "123", true},
		"too few in the region":     {in("eu", "a"), 4, "A", "12356", true},
		"agent has no zone":         {in("eu", ""), 1, "A", "123", false},
		"zone has only IPv6":        {in("ap", "a"), 1, "A", "12356", true},
		"IPv6 only elsewhere":       {in("eu", "a"), 1, "AAAA", "7", true},
		"zone has only a host name": {in("sa", "a"), 1, "A", "12356", true},
		"host name does not count":  {in("us", "a"), 2, "A", "12356", true},
		"weights: 0 does not count": {in("eu", "a"), 2, "A", "13", true},
		"SRV":                       {in("ap", "a"), 1, "SRV", "7", false},
	} {
		s := testServer(t, m, func(s *Settings) {
			s.Locality, s.LocalityMinInstances, s.NodeMetaTXT = *tc.agent, tc.minimum, false
			s.UseWeights, s.ARecordLimit = strings.HasPrefix(name, "weights"), 10
		})
		response := ask(t, s, question("web.service.consul", tc.qtype), true)
		records := response.Answer
		if tc.qtype == "SRV" {
			records = response.Extra
		}
		var numbers []string
		for _, rr := range records {
			address := dns.Field(rr, 1)
			numbers = append(numbers, address[len(address)-1:])
		}
		slices.Sort(numbers)
		r := s.resolve(t.Context(), s.settings.Load(), &query{name: "web.service.consul.", qtype: dns.StringToType[tc.qtype], qclass: dns.ClassINET}, "")
		if got := strings.Join(numbers, ""); got != tc.want || r.localityFallback != tc.fallback {
			t.Errorf("%s: got instances %s and fallback %t, want %s and %t", name, got, r.localityFallback, tc.want, tc.fallback)
		}
	}
}

// Resolvers send A and AAAA queries together, so an IPv4 service would otherwise count as falling back half the time.
func TestQueryThatNoInstanceAnswersIsNoFallback(t *testing.T) {
	own := catalog.Locality{Region: "eu", Zone: "a"}
	m := newMemory()
	m.service(m.node(&catalog.Node{Node: "n1", Address: "10.0.0.1", Locality: &own}), &catalog.Instance{ID: "web", Service: "web"}, catalog.Passing)
	s := testServer(t, m, func(s *Settings) { s.Locality = own })
	r := s.resolve(t.Context(), s.settings.Load(), &query{name: "web.service.consul.", qtype: dns.TypeAAAA, qclass: dns.ClassINET}, "")
	if r.rcode != dns.RcodeSuccess || len(r.groups) != 0 || r.localityFallback {
		t.Errorf("got %+v", r)
	}
}

package dnsserver

import (
	"slices"
	"testing"

	"github.com/miekg/dns"

	"lictor/catalog"
)

func TestNamedPorts(t *testing.T) {
	m := newMemory()
	n := m.node(&catalog.Node{Node: "n1", Address: "10.0.0.1"})
	m.service(n, &catalog.Instance{ID: "single", Service: "web", Port: 70}, catalog.Passing)
	m.service(n, &catalog.Instance{ID: "multi", Service: "web", Port: 80, Tags: []string{"v1", "a.port"}, Ports: []catalog.NamedPort{
		{Name: "http", Port: 80, Default: true}, {Name: "Admin", Port: 81}, {Name: "query", Port: 82},
	}}, catalog.Passing)
	s := testServer(t, m, nil)
	for name, want := range map[string][]uint16{
		"web.service":                         {70, 80},
		"a.port.web.service":                  {80},
		"web.service.http.port":               {80},
		"web.service.admin.port":              {81},
		"web.service.query.port":              {82},
		"v1.web.service.admin.port.dc1.dc":    {81},
		"_web._tcp.service.dc1.dc.ADMIN.port": {81},
		"v2.web.service.admin.port":           nil,
		"web.service.missing.port":            nil,
		"n1.node.admin.port":                  nil,
	} {
		response := ask(t, s, question(name+".consul", "SRV"), false)
		var got []uint16
		for _, rr := range response.Answer {
			got = append(got, rr.(*dns.SRV).Port)
		}
		slices.Sort(got)
		if !slices.Equal(got, want) || (response.Rcode == dns.RcodeNameError) != (want == nil) {
			t.Errorf("%s: got %v, want ports %v", name, responseLines(response), want)
		}
	}
}

package dnsserver

import (
	"cmp"
	"time"

	"github.com/miekg/dns"
)

// resolveNode answers with a node's address and metadata. As in Consul, other query types get an empty response.
func (t *resolution) resolveNode() {
	if t.qtype != dns.TypeA && t.qtype != dns.TypeAAAA && t.qtype != dns.TypeANY && t.qtype != dns.TypeTXT {
		return
	}
	result, err := t.Lookup.Node(t.ctx, &t.scope, t.name.target)
	n, ok := useResult(t, result, err)
	if !ok {
		return
	}
	if n == nil {
		t.nameError()
		return
	}
	ttl := t.settings.nodeTTL()
	t.reply.verbatim = true
	switch e := t.nodeEndpoint(n); {
	case e.host != "" && t.qtype != dns.TypeTXT:
		t.addAlias(e.host, ttl)
		t.reply.verbatim = t.qtype == dns.TypeANY // TXT records follow
	case e.ip.IsValid() && matchesType(t.qtype, e.ip) && t.qtype != dns.TypeTXT:
		t.reply.groups = []recordGroup{{answer: []dns.RR{addressRecord(t.owner, e.ip, ttl)}}}
	}
	switch texts := metaRecords(t.owner, n.Meta, ttl); {
	case t.qtype == dns.TypeTXT || t.qtype == dns.TypeANY:
		for _, rr := range texts {
			t.reply.groups = append(t.reply.groups, recordGroup{answer: []dns.RR{rr}})
		}
	case t.settings.NodeMetaTXT:
		t.reply.extra = texts
	}
}

// resolveSOA answers with the SOA record, and lists the servers in the authority section.
func (t *resolution) resolveSOA() {
	t.resolveNS()
	if t.reply.rcode != dns.RcodeSuccess {
		return
	}
	for _, g := range t.reply.groups {
		t.reply.ns = append(t.reply.ns, g.answer...)
		t.reply.extra = append(t.reply.extra, g.extra...)
	}
	t.reply.groups = []recordGroup{{answer: []dns.RR{t.soa()}}}
}

// maxServers limits the number of NS records.
const maxServers = 3

// resolveNS answers with an NS record and glue for each healthy server, up to maxServers.
func (t *resolution) resolveNS() {
	t.scope.Datacenter = ""
	result, err := t.Lookup.Service(t.ctx, &t.scope, ServiceRequest{Name: serverService})
	servers, ok := useResult(t, result, err)
	if !ok {
		return
	}
	ttl := t.settings.nodeTTL()
	for i := range servers {
		owner := nodeName(servers[i].Node.Node, cmp.Or(servers[i].Node.Datacenter, t.Datacenter), t.name.domain)
		if _, ok := dns.IsDomainName(owner); !ok || !t.healthy(&servers[i]) || len(t.reply.groups) == maxServers {
			continue
		}
		ns := &dns.NS{Hdr: header(t.name.domain, dns.TypeNS, ttl), Ns: owner}
		g := recordGroup{answer: []dns.RR{ns}}
		if addr := t.instanceEndpoint(&servers[i]).ip; addr.IsValid() {
			g.extra = []dns.RR{addressRecord(owner, addr, ttl)}
		}
		t.reply.groups = append(t.reply.groups, g)
	}
}

// serverService is the service under which servers are registered.
const serverService = "consul"

// soa returns the zone's SOA record.
func (t *resolution) soa() dns.RR {
	domain, s := t.name.domain, t.settings.SOA
	return &dns.SOA{
		Hdr: header(domain, dns.TypeSOA, s.MinTTL), Ns: "ns." + domain, Mbox: "hostmaster." + domain,
		Serial: uint32(time.Now().Unix()), Refresh: s.Refresh, Retry: s.Retry, Expire: s.Expire, Minttl: s.MinTTL,
	}
}

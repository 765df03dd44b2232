package dnsserver

import (
	"cmp"
	"math/rand/v2"

	"github.com/miekg/dns"

	"lictor/catalog"
)

// service answers with the healthy instances of a service.
func (t *task) service(q ServiceQuestion) {
	found, err := t.Lookup.Service(t.ctx, &t.place, q)
	all, ok := look(t, found, err)
	if !ok {
		return
	}
	healthy := 0
	list := instances{task: t, ttl: t.settings.serviceTTL(q.Name), seen: map[string]bool{}}
	for i := range all {
		if t.healthy(&all[i]) && t.hasPort(&all[i]) {
			healthy++
			list.add(&all[i])
		}
	}
	if healthy == 0 {
		t.missing()
		return
	}
	list.answer()
}

// healthy tells whether an instance may be named.
func (t *task) healthy(i *Instance) bool {
	return i.Status == catalog.Passing || i.Status == catalog.Warning && !t.settings.OnlyPassing
}

// hasPort reports whether an instance has the port that the query names, if any.
func (t *task) hasPort(i *Instance) bool {
	_, ok := i.Service.FindPort(t.name.port)
	return ok || t.name.port == ""
}

// instances collects the records of a service's instances. Equal ones are kept once.
type instances struct {
	*task
	ttl   uint32
	units []unit
	seen  map[string]bool
	hosts []string // of instances that are known by their names, not their addresses
}

// answer makes the reply of what was collected. A name can stand only alone, so one of several is drawn.
func (l *instances) answer() {
	switch hosts := l.hosts; {
	case len(l.units) > 0:
		l.addTargetAddresses()
		l.reply.units = l.units
	case len(hosts) > 0:
		if !l.reply.sorted {
			hosts = hosts[rand.IntN(len(hosts)):]
		}
		l.alias(hosts[0], l.ttl)
		setTTL(records(l.reply.units), l.ttl)
	default:
		l.reply.ns = []dns.RR{l.soa()}
	}
}

func (l *instances) add(i *Instance) {
	if l.qtype == dns.TypeSRV {
		l.addTarget(i)
		return
	}
	e := l.instanceEndpoint(i)
	if e.host != "" {
		l.hosts = append(l.hosts, e.host)
		return
	}
	if !e.ip.IsValid() || !fits(l.qtype, e.ip) || l.seen[e.ip.String()] {
		return
	}
	l.seen[e.ip.String()] = true
	l.units = append(l.units, unit{answer: []dns.RR{addressRecord(l.owner, e.ip, l.ttl)}})
}

// addTarget adds an SRV record and what its target stands for.
func (l *instances) addTarget(i *Instance) {
	e := l.instanceEndpoint(i)
	dc := cmp.Or(i.Node.Datacenter, l.datacenter())
	node := nodeName(i.Node.Node, dc, l.name.domain)
	if i.Node.PeerName != "" {
		node, dc = nodeName(i.Node.Node, i.Node.PeerName+".peer", l.name.domain), ""
	}
	target := e.host
	switch {
	case e.host != "":
	case !e.ip.IsValid():
		return
	case !e.nodePrimary:
		target = hexName(e.ip, dc, l.name.domain)
	default:
		target = node
	}
	srv := &dns.SRV{Hdr: header(l.owner, dns.TypeSRV, l.ttl), Priority: 1, Weight: weight(i), Port: uint16(e.port), Target: target}
	if _, ok := dns.IsDomainName(target); !ok || l.seen[srv.String()] {
		return
	}
	l.seen[srv.String()] = true
	u := unit{answer: []dns.RR{srv}}
	if e.host == "" {
		u.extra = append(u.extra, addressRecord(target, e.ip, l.ttl))
	} else {
		l.hosts = append(l.hosts, e.host)
	}
	if _, ok := dns.IsDomainName(node); ok && l.settings.NodeMetaTXT {
		u.extra = append(u.extra, notes(node, i.Node.Meta, l.ttl)...)
	}
	l.units = append(l.units, u)
}

// weight is an instance's share in SRV records, by its health.
func weight(i *Instance) uint16 {
	w := i.Service.Weights
	if w == nil {
		return 1
	}
	n := w.Passing
	if i.Status == catalog.Warning {
		n = w.Warning
	}
	return uint16(min(max(n, 0), 65535))
}

// virtual answers with the address that stands for a service in the mesh, whatever the type.
func (t *task) virtual() {
	if t.name.peer != "" {
		return // mesh traffic between peers is not supported
	}
	found, err := t.Lookup.Virtual(t.ctx, &t.place, t.name.target)
	addr, ok := look(t, found, err)
	if ok && addr.IsValid() {
		rr := addressRecord(t.owner, addr, t.settings.serviceTTL(t.name.target))
		t.reply.units = []unit{{answer: []dns.RR{rr}}}
	}
}

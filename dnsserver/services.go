package dnsserver

import (
	"cmp"
	"math/rand/v2"
	"net/netip"
	"strings"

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
		if t.healthy(&all[i]) {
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
	addr, host := l.endpoint(i)
	if host != "" {
		l.hosts = append(l.hosts, host)
		return
	}
	if !addr.IsValid() || !fits(l.qtype, addr) || l.seen[addr.String()] {
		return
	}
	l.seen[addr.String()] = true
	l.units = append(l.units, unit{answer: []dns.RR{addressRecord(l.owner, addr, l.ttl)}})
}

// addTarget adds an SRV record and what its target stands for.
func (l *instances) addTarget(i *Instance) {
	addr, host := l.endpoint(i)
	dc := cmp.Or(i.Node.Datacenter, l.datacenter())
	node := nodeName(i.Node.Node, dc, l.name.domain)
	target := host
	switch {
	case host != "":
	case !addr.IsValid():
		return
	case l.own(i.Service) != "", addr != l.primaryAddress(i.Node):
		target = hexName(addr, dc, l.name.domain)
	default:
		target = node
	}
	srv := &dns.SRV{Hdr: header(l.owner, dns.TypeSRV, l.ttl), Priority: 1, Weight: weight(i), Port: uint16(i.port(l.remote())), Target: target}
	if _, ok := dns.IsDomainName(target); !ok || l.seen[srv.String()] {
		return
	}
	l.seen[srv.String()] = true
	u := unit{answer: []dns.RR{srv}}
	if host == "" {
		u.extra = append(u.extra, addressRecord(target, addr, l.ttl))
	} else {
		l.hosts = append(l.hosts, host)
	}
	if _, ok := dns.IsDomainName(node); ok && l.settings.NodeMetaTXT {
		u.extra = append(u.extra, notes(node, i.Node.Meta, l.ttl)...)
	}
	l.units = append(l.units, u)
}

// remote tells whether the answer is about another datacenter and its WAN addresses are wanted.
func (t *task) remote() bool { return t.settings.TranslateWANAddrs && t.place.Datacenter != "" }

// own is the address that an instance has for who asks, apart from that of its node; "" if it has none. A service whose
// address is the name that is asked for has none, either.
func (t *task) own(s *catalog.Instance) string {
	tagged := func(tag string) string { return s.TaggedAddresses[tag].Address }
	address := t.selectAddress(s.Address, tagged)
	if strings.EqualFold(strings.TrimSuffix(address, "."), strings.TrimSuffix(t.owner, ".")) {
		return ""
	}
	return address
}

// endpoint is where an instance is reached: an address, or the name of a host.
func (t *task) endpoint(i *Instance) (netip.Addr, string) {
	if address := t.own(i.Service); address != "" {
		return dial(address)
	}
	return t.nodeAddress(i.Node)
}

// nodeAddress is where a node is reached: an address, or the name of a host.
func (t *task) nodeAddress(n *catalog.Node) (netip.Addr, string) {
	tagged := func(tag string) string { return n.TaggedAddresses[tag] }
	return dial(t.selectAddress(n.Address, tagged))
}

// primaryAddress returns the node's address without regard to the tagged addresses of either family.
func (t *task) primaryAddress(n *catalog.Node) netip.Addr {
	address := n.Address
	if t.remote() {
		address = cmp.Or(n.TaggedAddresses["wan"], address)
	}
	addr, _ := dial(address)
	return addr
}

// selectAddress picks the address for the query type. Types that accept both families prefer IPv6, as in Consul.
func (t *task) selectAddress(address string, tagged func(string) string) string {
	if t.qtype == dns.TypeSRV || t.qtype == dns.TypeANY || t.qtype == dns.TypeTXT {
		if v6 := choose(address, tagged, t.remote(), true); strings.Contains(v6, ":") {
			return v6
		}
	}
	return choose(address, tagged, t.remote(), t.qtype == dns.TypeAAAA)
}

// choose picks from the addresses of a node or service the one for the asker: on the WAN if wan, and if there is one
// of the wanted family, of that.
func choose(address string, tagged func(string) string, wan, v6 bool) string {
	family, scope := "ipv4", "lan"
	if v6 {
		family = "ipv6"
	}
	if wan {
		scope = "wan"
		address = cmp.Or(tagged("wan"), address)
	}
	addr, err := netip.ParseAddr(address)
	if err == nil && addr.Unmap().Is4() != v6 {
		return address
	}
	return cmp.Or(tagged(scope+"_"+family), address)
}

// dial reads an address.
func dial(address string) (netip.Addr, string) {
	addr, err := netip.ParseAddr(address)
	if err == nil {
		return addr.WithZone(""), ""
	}
	return netip.Addr{}, hostName(address)
}

// port is the port of an instance, as seen over the WAN if wan.
func (i *Instance) port(wan bool) int {
	if a := i.Service.TaggedAddresses["wan"]; wan && a.Port != 0 {
		return a.Port
	}
	return i.Service.Port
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
		return // there are no peers
	}
	found, err := t.Lookup.Virtual(t.ctx, &t.place, t.name.target)
	addr, ok := look(t, found, err)
	if ok && addr.IsValid() {
		rr := addressRecord(t.owner, addr, t.settings.serviceTTL(t.name.target))
		t.reply.units = []unit{{answer: []dns.RR{rr}}}
	}
}

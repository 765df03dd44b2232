package dnsserver

import (
	"cmp"
	"math/rand/v2"

	"github.com/miekg/dns"

	"lictor/catalog"
	"lictor/catalog/preparedquery"
)

// resolveService answers with the healthy instances of a service.
func (t *resolution) resolveService(q ServiceRequest) {
	q.LargeAbove = sampleAbove
	result, err := t.Lookup.Service(t.ctx, &t.scope, q)
	instances, ok := useResult(t, result, err)
	if !ok {
		return
	}
	if result.Large != nil {
		t.newInstanceList(t.settings.serviceTTL(q.Name)).resolveSample(serviceKey{scope: t.scope, service: q}, result.Large)
		return
	}
	healthy := make([]*Instance, 0, len(instances))
	for i := range instances {
		if t.healthy(&instances[i]) && t.hasPort(&instances[i]) {
			healthy = append(healthy, &instances[i])
		}
	}
	if len(healthy) == 0 {
		t.nameError()
		return
	}
	list := t.newInstanceList(t.settings.serviceTTL(q.Name))
	for _, i := range t.preferLocality(healthy) {
		list.add(i)
	}
	list.finish()
}

// healthy reports whether an instance may appear in responses.
func (t *resolution) healthy(i *Instance) bool {
	return i.Status == catalog.Passing || i.Status == catalog.Warning && !t.settings.OnlyPassing
}

// hasPort reports whether an instance has the port that the query names, if any.
func (t *resolution) hasPort(i *Instance) bool {
	_, ok := i.Service.findPort(t.name.port)
	return ok || t.name.port == ""
}

// instanceList collects and deduplicates the records of a service's instances.
type instanceList struct {
	*resolution
	ttl    uint32
	groups []recordGroup
	seen   map[recordKey]int // positions in groups
	hosts  []string          // instance addresses that are host names

	groupWeights []uint64 // by position in groups
	hostWeights  []uint64 // by position in hosts; unused for SRV queries
	weighted     bool     // an instance has another weight than the default of 1

	origin preparedquery.Origin // sorts a sample, unless its Node is ""
}

func (t *resolution) newInstanceList(ttl uint32) *instanceList {
	return &instanceList{resolution: t, ttl: ttl, seen: map[recordKey]int{}}
}

// usesWeights reports whether weights decide the first answer.
func (l *instanceList) usesWeights() bool {
	weightedAddresses := l.settings.UseWeights && isAddressType(l.qtype)
	weightedTargets := l.weighted && l.qtype == dns.TypeSRV
	return !l.reply.keepOrder && (weightedAddresses || weightedTargets)
}

// lottery returns the lottery for the first answer, or nil if weights do not decide it.
func (l *instanceList) lottery(weights []uint64) lottery {
	if !l.usesWeights() {
		return nil
	}
	return newLottery(weights)
}

// applyWeights makes the weights of the groups decide the reply's first answer. Resolvers and getaddrinfo reorder addresses, so
// a weighted address is returned alone, and one of weight 0 is left out.
func (l *instanceList) applyWeights() {
	r := l.reply
	r.first = l.lottery(l.groupWeights)
	if r.first == nil || !l.weighted || !isAddressType(l.qtype) {
		return
	}
	var groups []recordGroup
	var weights []uint64
	for i, w := range l.groupWeights {
		if w > 0 {
			groups, weights = append(groups, l.groups[i]), append(weights, w)
		}
	}
	r.groups, r.first, r.oneAddress = groups, newLottery(weights), true
}

func isAddressType(qtype uint16) bool { return qtype == dns.TypeA || qtype == dns.TypeAAAA }

// finish fills the reply. If all instances have host names it picks one, because a name can have only one CNAME record.
func (l *instanceList) finish() {
	switch hosts := l.hosts; {
	case len(l.groups) > 0:
		l.addTargetAddresses()
		l.reply.groups = l.groups
		l.applyWeights()
	case len(hosts) > 0:
		if weighted := l.lottery(l.hostWeights); weighted != nil {
			hosts = hosts[weighted.draw():]
		} else if !l.reply.keepOrder {
			hosts = hosts[rand.IntN(len(hosts)):]
		}
		l.addAlias(hosts[0], l.ttl)
		setTTL(records(l.reply.groups), l.ttl)
	default:
		l.reply.ns = []dns.RR{l.soa()}
	}
}

func (l *instanceList) add(i *Instance) {
	l.weighted = l.weighted || weight(i) != 1
	if l.qtype == dns.TypeSRV {
		l.addTarget(i)
		return
	}
	e := l.instanceEndpoint(i)
	if e.host != "" {
		l.hosts, l.hostWeights = append(l.hosts, e.host), append(l.hostWeights, uint64(weight(i)))
		return
	}
	if !e.ip.IsValid() || !matchesType(l.qtype, e.ip) {
		return
	}
	address := recordKey{ip: e.ip}
	if position, ok := l.seen[address]; ok {
		l.groupWeights[position] += uint64(weight(i))
		return
	}
	l.seen[address], l.groupWeights = len(l.groups), append(l.groupWeights, uint64(weight(i)))
	l.groups = append(l.groups, recordGroup{answer: []dns.RR{addressRecord(l.owner, e.ip, l.ttl)}})
}

// srvRecord returns the fields of an instance's SRV record, which are zero if it has no valid target, and its node's DNS name.
func (t *resolution) srvRecord(i *Instance, e endpoint) (record recordKey, node string) {
	dc := cmp.Or(i.Node.Datacenter, t.datacenter())
	node = nodeName(i.Node.Node, dc, t.name.domain)
	if i.Node.PeerName != "" {
		node, dc = nodeName(i.Node.Node, i.Node.PeerName+".peer", t.name.domain), ""
	}
	target := e.host
	switch {
	case e.host != "":
	case !e.ip.IsValid():
		return recordKey{}, node
	case !e.nodePrimary:
		target = hexName(e.ip, dc, t.name.domain)
	default:
		target = node
	}
	if _, ok := dns.IsDomainName(target); !ok {
		return recordKey{}, node
	}
	return recordKey{name: target, port: uint16(e.port), weight: weight(i)}, node
}

// addTarget adds an SRV record and its target's additional records.
func (l *instanceList) addTarget(i *Instance) {
	e := l.instanceEndpoint(i)
	record, node := l.srvRecord(i, e)
	target := record.name
	if _, duplicate := l.seen[record]; duplicate || target == "" {
		return
	}
	srv := &dns.SRV{Hdr: header(l.owner, dns.TypeSRV, l.ttl), Priority: 1, Weight: record.weight, Port: record.port, Target: target}
	l.seen[record], l.groupWeights = len(l.groups), append(l.groupWeights, uint64(srv.Weight))
	g := recordGroup{answer: []dns.RR{srv}}
	if e.host == "" {
		g.extra = append(g.extra, addressRecord(target, e.ip, l.ttl))
	} else {
		l.hosts = append(l.hosts, e.host)
	}
	if _, ok := dns.IsDomainName(node); ok && l.settings.NodeMetaTXT {
		g.extra = append(g.extra, metaRecords(node, i.Node.Meta, l.ttl)...)
	}
	l.groups = append(l.groups, g)
}

// weight returns an instance's weight for its current health status.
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

// resolveVirtual answers with a service's mesh virtual IP, regardless of the query type.
func (t *resolution) resolveVirtual() {
	result, err := t.Lookup.Virtual(t.ctx, &t.scope, t.name.target)
	addr, ok := useResult(t, result, err)
	if ok && addr.IsValid() {
		rr := addressRecord(t.owner, addr, t.settings.serviceTTL(t.name.target))
		t.reply.groups = []recordGroup{{answer: []dns.RR{rr}}}
	}
}

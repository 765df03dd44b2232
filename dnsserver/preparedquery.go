package dnsserver

import (
	"net/netip"
	"slices"
	"time"

	"lictor/catalog/preparedquery"
)

// resolveQuery answers with the result of a prepared query. A name such as _web.v2._tcp means the query web.v2, unless a query
// or template has instances for the literal name.
func (t *resolution) resolveQuery() {
	t.reply.scoped = true
	if t.answerQuery(t.name.target) {
		return
	}
	if query, ok := parseDottedRFC2782(t.name.target); !ok || !t.answerQuery(query) {
		t.nameError()
	}
}

// answerQuery runs a prepared query and answers with its instances or its error. It reports false if there are neither.
// If the result depends on the client's address, it runs the query again with the address.
func (t *resolution) answerQuery(query string) bool {
	q := QueryRequest{Name: query, LargeAbove: sampleAbove}
	result, err := t.Lookup.Query(t.ctx, &t.scope, q)
	executed, ok := useResult(t, result, err)
	if ok && executed != nil && executed.ByIP {
		t.reply.noCache = true
		q.IP = t.clientIP()
		result, err = t.Lookup.Query(t.ctx, &t.scope, q)
		executed, ok = useResult(t, result, err)
	}
	if !ok {
		return true
	}
	if result.Large != nil {
		l := t.newQueryList(executed)
		l.origin = executed.Origin
		l.resolveSample(serviceKey{scope: t.scope, query: q.Name}, result.Large)
		return true
	}
	if executed == nil || len(executed.Instances) == 0 {
		return false
	}
	t.addQueryResult(executed)
	return true
}

// newQueryList returns an empty list with the datacenter and TTL of a query's result.
func (t *resolution) newQueryList(result *QueryResult) *instanceList {
	t.name.datacenter, t.scope.Datacenter = result.Datacenter, "" // may differ from the one queried
	if result.Datacenter != t.Datacenter {
		t.scope.Datacenter = result.Datacenter
	}
	ttl := t.settings.serviceTTL(result.Service)
	if d, err := time.ParseDuration(result.TTL); err == nil {
		ttl = seconds(d)
	}
	return t.newInstanceList(ttl)
}

func (t *resolution) addQueryResult(result *QueryResult) {
	l := t.newQueryList(result)
	instances := slices.Clone(result.Instances)
	preparedquery.ShuffleTies(instances, result.rank) // for host names, of which the reply holds only the first
	for i := range instances {
		added := len(l.groups)
		l.add(&instances[i])
		if len(l.groups) > added {
			l.groups[added].rank = result.rank(i)
		}
	}
	t.reply.keepOrder = result.Sorted
	l.finish()
}

// rank returns the rank of the instance at a position, or 0 if it has none.
func (r *QueryResult) rank(position int) int {
	if position >= len(r.Ranks) {
		return 0
	}
	return r.Ranks[position]
}

// clientIP returns the EDNS client subnet address, or else the packet's source address.
func (t *resolution) clientIP() string {
	addr := clientAddr(t.ctx)
	if t.subnet != nil {
		if a, ok := netip.AddrFromSlice(t.subnet.Address); ok {
			addr = a
		}
	}
	if !addr.IsValid() {
		return ""
	}
	return addr.Unmap().WithZone("").String()
}

package dnsserver

import (
	"net/netip"
	"time"
)

// resolveQuery answers with the result of a prepared query. If that depends on the client's address, it runs the query again with
// the address.
func (t *resolution) resolveQuery() {
	t.reply.scoped = true
	q := QueryRequest{Name: t.name.target}
	result, err := t.Lookup.Query(t.ctx, &t.scope, q)
	executed, ok := useResult(t, result, err)
	if ok && executed != nil && executed.ByIP {
		t.reply.noCache = true
		q.IP = t.clientIP()
		result, err = t.Lookup.Query(t.ctx, &t.scope, q)
		executed, ok = useResult(t, result, err)
	}
	if !ok {
		return
	}
	if executed == nil || len(executed.Instances) == 0 {
		t.nameError()
		return
	}
	t.addQueryResult(executed)
}

func (t *resolution) addQueryResult(result *QueryResult) {
	t.name.datacenter, t.scope.Datacenter = result.Datacenter, "" // may differ from the one queried
	if result.Datacenter != t.Datacenter {
		t.scope.Datacenter = result.Datacenter
	}
	ttl := t.settings.serviceTTL(result.Service)
	if d, err := time.ParseDuration(result.TTL); err == nil {
		ttl = seconds(d)
	}
	l := t.newInstanceList(ttl)
	for i := range result.Instances {
		l.add(&result.Instances[i])
	}
	t.reply.keepOrder = result.Sorted
	l.finish()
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

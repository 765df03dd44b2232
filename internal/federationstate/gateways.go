package federationstate

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"lictor/catalog"
)

// gatewayBytes limits the gateways of a state that this server stores, far below MaxStateBytes. It is enough for a few hundred.
const gatewayBytes = 512 << 10

// summarize returns copies of the gateways without what other datacenters do not need, ordered by node and ID. If they exceed
// gatewayBytes, it retains the marked and healthy ones first.
func summarize(gateways []*catalog.Entry) []*catalog.Entry {
	rows := make([]*catalog.Entry, len(gateways))
	for i, e := range gateways {
		service := *e.Service // Consul ignores a gateway without a ModifyIndex
		service.Proxy.Config = nil
		rows[i] = &catalog.Entry{Node: e.Node, Service: &service, Checks: []*catalog.Check{}}
		for _, c := range e.Checks {
			rows[i].Checks = append(rows[i].Checks, &catalog.Check{Node: c.Node, CheckID: c.CheckID, Name: c.Name, Status: c.Status,
				ServiceID: c.ServiceID, ServiceName: c.ServiceName, ServiceTags: []string{}, Type: c.Type})
		}
	}
	byName := func(a, b *catalog.Entry) int {
		return cmp.Or(strings.Compare(a.Node.Node, b.Node.Node), strings.Compare(a.Service.ID, b.Service.ID))
	}
	slices.SortFunc(rows, func(a, b *catalog.Entry) int { return cmp.Or(rank(a)-rank(b), byName(a, b)) })
	retained, free := rows[:0], gatewayBytes
	for _, e := range rows {
		if size := e.Msgsize(); size <= free {
			retained, free = append(retained, e), free-size
		}
	}
	slices.SortFunc(retained, byName)
	return retained
}

// rank is lowest for the gateways that are most useful to other datacenters.
func rank(e *catalog.Entry) (n int) {
	if !Marked(e) {
		n += 2
	}
	if slices.ContainsFunc(e.Checks, func(c *catalog.Check) bool { return c.Status == catalog.Critical }) {
		n++
	}
	return n
}

// hasGateways reports whether s exists and lists these gateways. It ignores what a round trip through Consul may change, such as
// the difference between nil and empty.
func (s *State) hasGateways(gateways []*catalog.Entry) bool {
	return s != nil && slices.EqualFunc(s.MeshGateways, gateways, func(a, b *catalog.Entry) bool { return fingerprint(a) == fingerprint(b) })
}

// fingerprint lists the fields that decide where traffic goes. The service's ModifyIndex stands for its other fields.
func fingerprint(e *catalog.Entry) string {
	n, s := e.Node, e.Service
	text := fmt.Appendf(nil, "%q %q %q %q %q %d %v %q %d", n.Node, n.Address, n.TaggedAddresses, s.ID, s.Address, s.Port, s.TaggedAddresses, s.Meta, s.ModifyIndex)
	for _, c := range e.Checks {
		text = fmt.Appendf(text, " %q %q", c.CheckID, c.Status)
	}
	return string(text)
}

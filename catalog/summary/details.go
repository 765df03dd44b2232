package summary

import (
	"cmp"
	"net"
	"slices"
	"strconv"
	"strings"

	"lictor/catalog"
	"lictor/internal/acl"
	"lictor/internal/foundation/fairqueue"
	"lictor/internal/rpc"
	"lictor/internal/state"
)

// Details serves DetailsQuery.
func (s Service) Details(tx *state.Tx, az acl.Authorizer, q *DetailsRequest) (Details, uint64, error) {
	instances, index := catalog.ServiceEntries(tx, q.Service)
	var proxies []*catalog.Entry
	if az.Allow(acl.Service, q.Service, acl.Read) { // a proxy reveals the service behind it
		var at uint64
		proxies, at = s.proxiesOf(tx, q.Service)
		index = max(index, at)
	}
	instances, hiddenInstances := Readable(az, slices.DeleteFunc(instances, isImported))
	proxies, hiddenProxies := Readable(az, slices.DeleteFunc(proxies, isImported))
	details, err := DetailsOf(tx.Work(), instances, proxies, q)
	details.Filtered = hiddenInstances || hiddenProxies
	return details, index, err
}

// proxiesOf watches and returns the sidecar proxies and terminating gateways in front of a service.
func (s Service) proxiesOf(tx *state.Tx, service string) ([]*catalog.Entry, uint64) {
	proxies, index := catalog.ProxyEntries(tx, service)
	gateways, at := s.Gateways.GatewaysFor(tx, catalog.TerminatingGateway, service)
	index = max(index, at)
	for _, gateway := range gateways {
		entries, at := catalog.ServiceEntries(tx, gateway)
		index = max(index, at)
		proxies = append(proxies, slices.DeleteFunc(entries, func(e *catalog.Entry) bool { return e.Service.Kind != catalog.TerminatingGateway })...)
	}
	return proxies, index
}

// DetailsOf builds the details of a service from its readable instances, and the sidecar proxies and terminating gateways in front
// of them. It does not modify its arguments.
func DetailsOf(w *fairqueue.Work, instances, proxies []*catalog.Entry, q *DetailsRequest) (d Details, err error) {
	w.Count((len(instances) + len(proxies)) * fairqueue.RowCost)
	d = Details{List: q.List, ProxyCount: len(proxies)}
	if len(instances) > 0 {
		d.Kind, d.ProxyFor = instances[0].Service.Kind, instances[0].Service.Proxy.DestinationServiceName
	}
	sidecars := slices.DeleteFunc(slices.Concat(instances, proxies), func(e *catalog.Entry) bool { return e.Service.Kind != catalog.ConnectProxy })
	d.SidecarCount, d.SyncedNodes = len(sidecars), syncedNodes(instances)
	var rows []instanceRow
	rows, d.Sidecar = instanceRows(instances, proxies)
	var tally healthTally
	for _, row := range rows {
		tally[row.health]++
	}
	d.Health = tally.byName()
	switch q.List {
	case "":
		d.Statuses = map[string]int{}
	case "instances":
		d.Entries, d.PageCounts, err = pageInstances(w, rows, &q.Page)
	case "proxies":
		rows, _ = instanceRows(proxies, nil)
		d.Entries, d.PageCounts, err = pageInstances(w, rows, &q.Page)
	case "tags":
		d.Tags, d.PageCounts, err = tagPager.page(w, countTags(instances), &q.Page)
	case "upstreams":
		d.Upstreams, d.PageCounts, err = upstreamPager.page(w, distinctUpstreams(sidecars), &q.Page)
	default:
		err = rpc.Errorf(rpc.Invalid, "invalid list %q: use instances, proxies, tags or upstreams", q.List)
	}
	return d, err
}

// syncedNodes takes the instances in order of node.
func syncedNodes(instances []*catalog.Entry) []string {
	names := []string{}
	for _, e := range instances {
		if e.Node.Meta[ExternalSourceKey] == "kubernetes" && (len(names) == 0 || names[len(names)-1] != e.Node.Node) {
			if names = append(names, e.Node.Node); len(names) == MaxLimit {
				break
			}
		}
	}
	return names
}

// An instanceRow is an instance whose checks include those of its sidecars.
type instanceRow struct {
	*catalog.Entry
	health  health
	address string // set only to search or sort
}

// instanceRows also returns the service name of the first sidecar that belongs to an instance.
func instanceRows(instances, proxies []*catalog.Entry) (rows []instanceRow, sidecar string) {
	byNode := make(map[string][]*catalog.Entry, len(proxies))
	for _, p := range proxies {
		if p.Service.Kind == catalog.ConnectProxy {
			byNode[p.Node.Node] = append(byNode[p.Node.Node], p)
		}
	}
	rows = make([]instanceRow, len(instances))
	for i, e := range instances {
		v := verdictOf(e.Checks)
		for _, p := range byNode[e.Node.Node] {
			if p.Service.ID != e.Service.ID && servesInstance(p.Service, e.Service) {
				sidecar, e = cmp.Or(sidecar, p.Service.Service), withServiceChecks(e, p)
				v = v.and(verdictOf(p.Checks).ofSidecar())
			}
		}
		rows[i] = instanceRow{Entry: e, health: v.health}
	}
	return rows, sidecar
}

// withServiceChecks returns a copy of e that also has the service checks of a sidecar.
func withServiceChecks(e, sidecar *catalog.Entry) *catalog.Entry {
	checks := slices.Clip(e.Checks)
	for _, c := range sidecar.Checks {
		if c.ServiceID != "" {
			checks = append(checks, c)
		}
	}
	return &catalog.Entry{Node: e.Node, Service: e.Service, Checks: checks}
}

func pageInstances(w *fairqueue.Work, rows []instanceRow, q *PageRequest) ([]*catalog.Entry, PageCounts, error) {
	if q.Search != "" || q.Sort != "" {
		for i, row := range rows {
			rows[i].address = cmp.Or(row.Service.SocketPath, hostPort(cmp.Or(row.Service.Address, row.Node.Address), row.Service.Port))
		}
	}
	rows, counts, err := instancePager.page(w, rows, q)
	entries := make([]*catalog.Entry, len(rows))
	for i, row := range rows {
		entries[i] = &catalog.Entry{Node: row.Node, Service: row.Service, Checks: append([]*catalog.Check{}, row.Checks...)}
	}
	return entries, counts, err
}

func hostPort(host string, port int) string {
	if port == 0 {
		return host
	}
	return net.JoinHostPort(host, strconv.Itoa(port))
}

var instancePager = pager[instanceRow]{
	terms: func(e instanceRow, text *searchText) {
		text.add(e.Service.ID, e.Service.Service, e.Node.Node, e.address)
		for _, l := range []*catalog.Locality{e.Service.Locality, e.Node.Locality} {
			if l != nil && *l != (catalog.Locality{}) {
				text.add(l.Region, l.Zone)
				break
			}
		}
		text.addOrigin(e.Node)
		text.add(e.Service.Tags...)
		text.addMeta(e.Service.Meta)
	},
	statuses: func(e instanceRow) healthSet { return e.health.set() },
	order: func(a, b instanceRow) int {
		switch {
		case a.health != b.health:
			return cmp.Compare(a.health, b.health)
		case a.Service.ID != b.Service.ID:
			return compareNames(a.Service.ID, b.Service.ID)
		}
		return compareNames(a.Node.Node, b.Node.Node)
	},
	sortKeys: map[string]func(a, b instanceRow) int{
		"instance": func(a, b instanceRow) int { return compareNames(a.Service.ID, b.Service.ID) },
		"health":   func(a, b instanceRow) int { return cmp.Compare(a.health, b.health) },
		"node":     func(a, b instanceRow) int { return compareNames(a.Node.Node, b.Node.Node) },
		"address":  func(a, b instanceRow) int { return compareNames(a.address, b.address) },
	},
}

func countTags(instances []*catalog.Entry) []TagCount {
	tags, meta := map[string]int{}, map[[2]string]int{}
	for _, e := range instances {
		for i, tag := range e.Service.Tags {
			if !slices.Contains(e.Service.Tags[:i], tag) {
				tags[tag]++
			}
		}
		for key, value := range e.Service.Meta {
			meta[[2]string{key, value}]++
		}
	}
	rows := make([]TagCount, 0, len(tags)+len(meta))
	for tag, count := range tags {
		rows = append(rows, TagCount{Value: tag, Instances: count})
	}
	for pair, count := range meta {
		rows = append(rows, TagCount{Value: pair[0] + "=" + pair[1], Meta: true, Instances: count})
	}
	return rows
}

var tagPager = pager[TagCount]{
	terms: func(t TagCount, text *searchText) { text.add(t.Value) },
	order: func(a, b TagCount) int {
		switch {
		case a.Meta == b.Meta:
			return compareNames(a.Value, b.Value)
		case a.Meta:
			return 1
		}
		return -1
	},
}

// An upstreamKey has the fields by which upstreams differ in the list.
type upstreamKey struct {
	name, datacenter, peer, address, socket string
	port                                    int
	preparedQuery                           bool
}

// distinctUpstreams sets Datacenter in the upstreams that have neither a datacenter nor a peer.
func distinctUpstreams(sidecars []*catalog.Entry) (upstreams []catalog.Upstream) {
	seen := map[upstreamKey]bool{}
	for _, e := range sidecars {
		for _, u := range e.Service.Proxy.Upstreams {
			if u.DestinationPeer == "" {
				u.Datacenter = cmp.Or(u.Datacenter, e.Node.Datacenter)
			}
			key := upstreamKey{u.DestinationName, u.Datacenter, u.DestinationPeer, cmp.Or(u.LocalBindAddress, defaultBindAddress), u.LocalBindSocketPath,
				u.LocalBindPort, u.DestinationType == "prepared_query"}
			if !seen[key] {
				seen[key], upstreams = true, append(upstreams, u)
			}
		}
	}
	return upstreams
}

const defaultBindAddress = "127.0.0.1"

func listenerOf(u catalog.Upstream) string {
	if u.LocalBindSocketPath != "" || u.LocalBindPort == 0 {
		return u.LocalBindSocketPath
	}
	return hostPort(cmp.Or(u.LocalBindAddress, defaultBindAddress), u.LocalBindPort)
}

var upstreamPager = pager[catalog.Upstream]{
	terms: func(u catalog.Upstream, text *searchText) {
		text.add(u.DestinationName, u.Datacenter, u.DestinationPeer, listenerOf(u))
	},
	order: func(a, b catalog.Upstream) int {
		return cmp.Or(compareNames(a.DestinationName, b.DestinationName), strings.Compare(a.DestinationPeer, b.DestinationPeer),
			strings.Compare(a.Datacenter, b.Datacenter), strings.Compare(a.DestinationType, b.DestinationType),
			cmp.Compare(a.LocalBindPort, b.LocalBindPort), strings.Compare(a.LocalBindAddress, b.LocalBindAddress),
			strings.Compare(a.LocalBindSocketPath, b.LocalBindSocketPath))
	},
}

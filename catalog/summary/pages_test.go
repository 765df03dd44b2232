package summary_test

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"testing"

	"lictor/catalog"
	"lictor/catalog/summary"
	"lictor/internal/acl"
	"lictor/internal/state"
)

// hiding may read everything but the node n3 and the service s2.
type hiding struct{ acl.Authorizer }

func (hiding) Allow(_ acl.Resource, name string, access acl.Access) bool {
	return name != "n3" && name != "s2" && access != acl.ReadAll
}

var tokens = []acl.Authorizer{acl.AllowAll(), hiding{acl.AllowAll()}}

func pick[T any](r *rand.Rand, values ...T) T { return values[r.IntN(len(values))] }

// randomWrite changes a catalog of up to 12 nodes and 4 services. Each name is a letter and a number.
func randomWrite(t *testing.T, c *catalog.Service, r *rand.Rand) {
	node, name, id := fmt.Sprint("n", r.IntN(12)), fmt.Sprint("s", r.IntN(4)), pick(r, "i1", "I2", "i10")
	status := pick(r, catalog.Passing, catalog.Passing, catalog.Warning, catalog.Critical)
	register := &catalog.Register{Node: node, Address: fmt.Sprint("a", r.IntN(20)), NodeMeta: map[string]string{"Rack": pick(r, "east", "west")}}
	var cmd state.Command = register
	switch r.IntN(16) {
	case 0:
		cmd = &catalog.Deregister{Node: node, ServiceID: pick(r, id, id, "")}
	case 1, 2:
		register.Checks = []*catalog.Check{{CheckID: "disk", Name: "disk", Status: status}}
	case 3:
		register.Checks = []*catalog.Check{{CheckID: "_node_maintenance", Name: "maintenance", Status: catalog.Critical}}
	case 4, 5:
		register.Service = &catalog.Instance{ID: "p1", Service: "p1", Kind: catalog.ConnectProxy,
			Proxy: catalog.Proxy{DestinationServiceName: name, DestinationServiceID: pick(r, id, "")}}
		register.Checks = []*catalog.Check{{CheckID: "p1", Name: "proxy", ServiceID: "p1", Status: status}}
	default:
		register.Service = &catalog.Instance{ID: id, Service: name, Tags: pick(r, nil, []string{"blue"}, []string{"green", "blue"})}
		if r.IntN(4) > 0 {
			register.Checks = []*catalog.Check{{CheckID: id, Name: "ready", ServiceID: strings.ToLower(id), Status: status}}
		}
	}
	if _, err := c.Log.Apply(t.Context(), cmd); err != nil {
		t.Fatal(err)
	}
}

// eachRandomCatalog calls check with every token, for catalogs of several sizes.
func eachRandomCatalog(t *testing.T, check func(r *rand.Rand, tx *state.Tx, az acl.Authorizer)) {
	r, c := rand.New(rand.NewPCG(1, 2)), newCatalog(t)
	for range 60 {
		for _, az := range tokens {
			check(r, c.Log.DB().Read(), az)
		}
		for range 3 {
			randomWrite(t, c, r)
		}
	}
}

func must[T any](value T, _ uint64, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func TestScanEqualsDump(t *testing.T) {
	eachRandomCatalog(t, func(r *rand.Rand, tx *state.Tx, az acl.Authorizer) {
		q := &summary.ServicesRequest{Filter: pick(r, "", "blue in Service.Tags"), InstanceHealth: pick(r, true, false), OmitNodes: pick(r, true, false)}
		dump := must(service.ServiceDump(tx, az, &summary.DumpRequest{ServicesRequest: *q}))
		if got, want := must(service.Services(tx, az, q)).Listing, dump.Summarize(q); !reflect.DeepEqual(got, want) {
			t.Fatalf("%+v: got %+v, want %+v", q, got, want)
		}
		want := map[string]summary.HealthCount{}
		for _, e := range must(service.ServiceDump(tx, az, &summary.DumpRequest{})).Entries {
			count := want[e.Service.Service]
			count.Name, count.Total = e.Service.Service, count.Total+1
			switch {
			case hasStatus(e.Checks, catalog.Critical):
				count.Critical++
			case hasStatus(e.Checks, catalog.Warning):
				count.Warning++
			default:
				count.Passing++
			}
			want[count.Name] = count
		}
		overview := must(service.Overview(tx, az, &summary.OverviewRequest{}))
		got := overview.Services
		if len(got) != len(want) || slices.ContainsFunc(got, func(c summary.HealthCount) bool { return c != want[c.Name] }) {
			t.Fatalf("overview: got %+v, want %+v", got, want)
		}
		totals := must(service.Overview(tx, az, &summary.OverviewRequest{Totals: true}))
		if totals.Nodes[0] != sum(overview.Nodes) || totals.Services[0] != sum(overview.Services) {
			t.Fatalf("totals %+v differ from %+v", totals, overview)
		}
	})
}

func sum(counts []summary.HealthCount) (s summary.HealthCount) {
	for _, c := range counts {
		s.Total, s.Passing, s.Warning, s.Critical = s.Total+c.Total, s.Passing+c.Passing, s.Warning+c.Warning, s.Critical+c.Critical
	}
	return s
}

func hasStatus(checks []*catalog.Check, status string) bool {
	return slices.ContainsFunc(checks, func(c *catalog.Check) bool { return c.Status == status })
}

var statuses = []string{"critical", "warning", "maintenance", "sidecar-drained", "passing", "empty"}

// rank returns the position of the checks' status in statuses.
func rank(checks []*catalog.Check) int {
	if slices.ContainsFunc(checks, func(c *catalog.Check) bool { return c.CheckID == "_node_maintenance" }) {
		return 2
	}
	return slices.IndexFunc(statuses, func(s string) bool { return s == "empty" || hasStatus(checks, s) })
}

// number orders the names of randomWrite.
func number(name string) int {
	n, _ := strconv.Atoi(name[1:])
	return int(strings.ToLower(name)[0])*100 + n
}

// A modelRow is a row of an unpaged result.
type modelRow struct {
	id, text string
	statuses []string
	order    []int
	keys     map[string]int
}

// comparePages reads all pages of a random request, and compares them with the searched and sorted rows.
func comparePages(t *testing.T, r *rand.Rand, rows []modelRow, sortKeys []string, read func(summary.PageRequest) ([]string, summary.PageCounts)) {
	t.Helper()
	q := summary.PageRequest{Search: pick(r, "", "", "N1", "rack=east", " blue  1", "s"), Status: pick(r, "", "", "passing", "critical,maintenance", "empty"),
		Sort: pick(r, "", pick(r, sortKeys...), "-"+pick(r, sortKeys...)), Limit: 1 + r.IntN(5)}
	wantCounts := summary.PageCounts{Total: len(rows), Statuses: map[string]int{}}
	slices.SortFunc(rows, func(a, b modelRow) int {
		if key, descending := strings.CutPrefix(q.Sort, "-"); descending {
			return cmp.Or(b.keys[key]-a.keys[key], slices.Compare(a.order, b.order))
		}
		return cmp.Or(a.keys[q.Sort]-b.keys[q.Sort], slices.Compare(a.order, b.order))
	})
	var want, got []string
	for _, row := range rows {
		if slices.ContainsFunc(strings.Fields(strings.ToLower(q.Search)), func(w string) bool { return !strings.Contains(strings.ToLower(row.text), w) }) {
			continue
		}
		for _, status := range row.statuses {
			wantCounts.Statuses[status]++
		}
		if q.Status == "" || slices.ContainsFunc(row.statuses, func(s string) bool { return strings.Contains(q.Status, s) }) {
			want = append(want, row.id)
		}
	}
	wantCounts.Matches = len(want)
	for ; q.Offset < len(want)+q.Limit; q.Offset += q.Limit { // includes a page beyond the end
		ids, counts := read(q)
		if got = append(got, ids...); len(ids) > q.Limit || !reflect.DeepEqual(counts, wantCounts) {
			t.Fatalf("%+v: got %d rows and %+v, want %+v", q, len(ids), counts, wantCounts)
		}
	}
	if !slices.Equal(got, want) {
		t.Fatalf("%+v:\n got %q\nwant %q", q, got, want)
	}
}

func TestNodePagesEqualTheUnpagedList(t *testing.T) {
	eachRandomCatalog(t, func(r *rand.Rand, tx *state.Tx, az acl.Authorizer) {
		var rows []modelRow
		for _, n := range must(service.Nodes(tx, az, &summary.NodesRequest{})).Rows {
			failing := slices.DeleteFunc(n.Checks, func(c *catalog.Check) bool { return c.Status == catalog.Passing })
			own := min(4, rank(slices.DeleteFunc(slices.Clone(failing), func(c *catalog.Check) bool { return c.ServiceID != "" })))
			services := min(4, rank(slices.DeleteFunc(slices.Clone(failing), func(c *catalog.Check) bool { return c.ServiceID == "" })))
			rows = append(rows, modelRow{fmt.Sprint(n.Node, " ", len(failing)), n.Node + " " + n.Address + " rack=" + n.Meta["Rack"], statuses[own : own+1],
				[]int{own, services / 4, number(n.Node)},
				map[string]int{"node": number(n.Node), "health": own, "service-checks": services, "address": number(n.Address)}})
		}
		comparePages(t, r, rows, []string{"node", "health", "service-checks", "address"}, func(q summary.PageRequest) (ids []string, _ summary.PageCounts) {
			page := must(service.NodePage(tx, az, &q))
			for _, n := range page.Nodes {
				ids = append(ids, fmt.Sprint(n.Node.Node, " ", len(n.Checks)))
			}
			return ids, page.PageCounts
		})
	})
}

func TestServicePagesEqualTheUnpagedList(t *testing.T) {
	eachRandomCatalog(t, func(r *rand.Rand, tx *state.Tx, az acl.Authorizer) {
		all := must(service.Services(tx, az, &summary.ServicesRequest{InstanceHealth: true})).Rows
		kind := pick(r, "", "in-mesh", "not-in-mesh,connect-proxy")
		var rows []modelRow
		for _, s := range all {
			if !map[string]bool{"": s.Kind == "", "in-mesh": s.ConnectedWithProxy, "not-in-mesh,connect-proxy": !s.ConnectedWithProxy}[kind] {
				continue
			}
			h := s.InstanceHealth
			worst := slices.IndexFunc([]int{h.Critical, h.Warning, h.Maintenance, 0, h.Passing, 1}, func(n int) bool { return n > 0 })
			listed := []string{statuses[worst]}
			if h.Maintenance > 0 && worst != 2 {
				listed = append(listed, "maintenance")
			}
			rows = append(rows, modelRow{s.Name, fmt.Sprint(s.Name, s.Tags), listed, []int{worst, number(s.Name)},
				map[string]int{"service": number(s.Name), "health": worst, "instances": s.InstanceCount}})
		}
		comparePages(t, r, rows, []string{"service", "health", "instances"}, func(q summary.PageRequest) (ids []string, _ summary.PageCounts) {
			page, err := summary.PageServices(nil, all, kind, &q)
			for _, s := range must(page, 0, err).Services {
				ids = append(ids, s.Name)
			}
			return ids, page.PageCounts
		})
	})
}

func TestInstancePagesEqualTheUnpagedList(t *testing.T) {
	eachRandomCatalog(t, func(r *rand.Rand, tx *state.Tx, az acl.Authorizer) {
		name, all := pick(r, "s1", "s2"), must(service.ServiceDump(tx, az, &summary.DumpRequest{})).Entries
		var rows []modelRow
		for _, e := range all {
			if e.Service.Service != name {
				continue
			}
			checks := e.Checks
			for _, p := range all {
				if p.Node == e.Node && p.Service.Destination() == name && cmp.Or(p.Service.Proxy.DestinationServiceID, e.Service.ID) == e.Service.ID {
					checks = slices.Concat(checks, p.Checks)
				}
			}
			h, id, node := rank(checks), number(e.Service.ID), number(e.Node.Node)
			rows = append(rows, modelRow{e.Node.Node + e.Service.ID, fmt.Sprintln(e.Service.ID, name, e.Node.Node, e.Node.Address, e.Service.Tags),
				statuses[h : h+1], []int{h, id, node}, map[string]int{"instance": id, "health": h, "node": node, "address": number(e.Node.Address)}})
		}
		comparePages(t, r, rows, []string{"instance", "health", "node", "address"}, func(q summary.PageRequest) (ids []string, _ summary.PageCounts) {
			details := must(service.Details(tx, az, &summary.DetailsRequest{Service: name, List: "instances", Page: q}))
			for _, e := range details.Entries {
				ids = append(ids, e.Node.Node+e.Service.ID)
			}
			return ids, details.PageCounts
		})
	})
}

func TestPageWatchesFireWhenResultsChange(t *testing.T) {
	details := func(list string) func(*state.Tx, acl.Authorizer) (any, uint64, error) {
		return func(tx *state.Tx, az acl.Authorizer) (any, uint64, error) {
			return service.Details(tx, az, &summary.DetailsRequest{Service: "s1", List: list})
		}
	}
	for name, read := range map[string]func(*state.Tx, acl.Authorizer) (any, uint64, error){
		"instances": details("instances"),
		"proxies":   details("proxies"),
		"nodes": func(tx *state.Tx, az acl.Authorizer) (any, uint64, error) {
			return service.NodePage(tx, az, &summary.PageRequest{})
		},
	} {
		r, c := rand.New(rand.NewPCG(3, 4)), newCatalog(t)
		for step := range 400 {
			tx, az := c.Log.DB().Read(), pick(r, tokens...)
			before := must(read(tx, az))
			randomWrite(t, c, r)
			if after := must(read(c.Log.DB().Read(), az)); !reflect.DeepEqual(before, after) && !tx.Watch().Fired() {
				t.Fatalf("%s: write %d changed the result without firing the watch", name, step)
			}
		}
	}
}

func TestDetailsListTagsAndUpstreams(t *testing.T) {
	c := newCatalog(t)
	for i, node := range []string{"a", "b"} {
		register(t, c, node, catalog.Instance{ID: "web", Service: "web", Tags: []string{"v1", "v1"}, Meta: map[string]string{"pod": node}}, catalog.Passing)
		upstreams := []catalog.Upstream{{DestinationName: "db", LocalBindPort: 1}, {DestinationName: "api", LocalBindPort: 2 + i}}
		register(t, c, node, catalog.Instance{ID: "proxy", Service: "web-proxy", Kind: catalog.ConnectProxy,
			Proxy: catalog.Proxy{DestinationServiceName: "web", Upstreams: upstreams}}, []string{catalog.Passing, catalog.Warning}[i])
	}
	read := func(list, search string) summary.Details {
		q := &summary.DetailsRequest{Service: "WEB", List: list, Page: summary.PageRequest{Search: search}}
		return must(service.Details(c.Log.DB().Read(), acl.AllowAll(), q))
	}
	d := read("tags", "")
	if got := fmt.Sprint(d.Sidecar, d.ProxyCount, d.SidecarCount, d.Health, d.Tags); got !=
		"web-proxy2 2 map[passing:1 warning:1] [{v1 false 2} {pod=a true 1} {pod=b true 1}]" {
		t.Errorf("tags: %s", got)
	}
	if d := read("upstreams", "127.0.0.1:3"); d.Total != 3 || len(d.Upstreams) != 1 || d.Upstreams[0].DestinationName != "api" {
		t.Errorf("upstreams: %+v", d)
	}
}

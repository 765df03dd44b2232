package summary_test

import (
	"encoding/json"
	"fmt"
	"slices"
	"testing"
	"time"

	"lictor/catalog"
	"lictor/catalog/summary"
	"lictor/catalog/timeline"
	"lictor/internal/acl"
	"lictor/internal/mesh/configentry"
	"lictor/internal/state"
	"lictor/raftstore"
)

// fleet returns a catalog whose nodes have ten instances with checks, of which one in 1,000 fails. The service "everywhere" runs on
// every node, and the others have 90 instances. The health history holds the events that fit into 64 MiB.
func fleet(b *testing.B, nodes int) *state.DB {
	log, err := state.NewLocal(1, slices.Concat(configentry.Tables(), catalog.Tables(), timeline.Tables(),
		[]state.AnyTable{raftstore.FinalizedReleases, raftstore.RequiredFeatures})...)
	if err != nil {
		b.Fatal(err)
	}
	db, now := log.DB(), time.Now().UnixNano()
	write := func(index int, cmds ...state.Command) {
		tx := db.Write(uint64(index))
		defer tx.Commit()
		tx.SetOrigin(state.Origin{Time: now})
		for _, cmd := range cmds {
			if _, err := (state.Cascades{timeline.Cascade}).Apply(tx, cmd); err != nil {
				b.Fatal(err)
			}
		}
	}
	write(2, &timeline.Configure{Settings: timeline.Settings{Enabled: true, MaxAge: time.Hour, MaxBytes: 64 << 20}, Time: now})
	for n := range nodes {
		var cmds []state.Command
		for i := range 10 {
			name, status := "everywhere", catalog.Passing
			if i > 0 {
				name = fmt.Sprint("service-", (n*9+i)%(nodes/10))
			}
			if (n*10+i)%1001 == 0 {
				status = catalog.Critical
			}
			cmds = append(cmds, &catalog.Register{Node: fmt.Sprint("node-", n), Address: fmt.Sprintf("10.0.%d.%d", n/256, n%256),
				Service: &catalog.Instance{ID: name, Service: name, Port: 80, Tags: []string{"v1", "blue"}, Meta: map[string]string{"version": "1"}},
				Checks:  []*catalog.Check{{CheckID: "serfHealth", Name: "serf", Status: catalog.Passing}, {CheckID: name, Name: name, ServiceID: name, Status: status}}})
		}
		write(3+n, cmds...)
	}
	return db
}

func changeInstance(b *testing.B, db *state.DB) {
	index := db.Applied() + 1
	tx := db.Write(index)
	defer tx.Commit()
	cmd := &catalog.Register{Node: fmt.Sprint("node-", index%1000), SkipNodeUpdate: true,
		Service: &catalog.Instance{ID: "everywhere", Service: "everywhere", Port: int(index)}}
	if _, err := (state.Cascades{}).Apply(tx, cmd); err != nil {
		b.Fatal(err)
	}
}

// BenchmarkPages evaluates and encodes, uncached, the queries of each web UI page that grow with the fleet. An instance
// changes before each visit.
func BenchmarkPages(b *testing.B) {
	az, service := acl.AllowAll(), service
	history := func(tx *state.Tx, q timeline.Request) any { return must(timeline.List(tx, az, &q)) }
	details := func(tx *state.Tx, list string, q summary.PageRequest) any {
		return must(service.Details(tx, az, &summary.DetailsRequest{Service: "everywhere", List: list, Page: q}))
	}
	var shown []string
	for n := range summary.DefaultLimit {
		shown = append(shown, fmt.Sprint("node-", n))
	}
	pages := []struct {
		name string
		read func(tx *state.Tx) any
	}{
		{"overview", func(tx *state.Tx) any {
			return []any{must(service.Overview(tx, az, &summary.OverviewRequest{Totals: true})),
				history(tx, timeline.Request{Latest: true, Failing: true, Filter: "To != passing"})}
		}},
		{"services", func(tx *state.Tx) any {
			all := must(service.Services(tx, az, &summary.ServicesRequest{InstanceHealth: true, OmitNodes: true}))
			page, err := summary.PageServices(nil, all.Rows, "", &summary.PageRequest{})
			return must(page, 0, err)
		}},
		{"services-search", func(tx *state.Tx) any {
			all := must(service.Services(tx, hiding{az}, &summary.ServicesRequest{InstanceHealth: true, OmitNodes: true}))
			page, err := summary.PageServices(nil, all.Rows, "", &summary.PageRequest{Search: "17", Sort: "-instances"})
			return must(page, 0, err)
		}},
		{"services-first", func(tx *state.Tx) any {
			service.Compact = new(summary.CompactCatalog)
			return len(must(service.Services(tx, az, &summary.ServicesRequest{InstanceHealth: true, OmitNodes: true})).Rows)
		}},
		{"overview-hidden-nodes", func(tx *state.Tx) any {
			return must(service.Overview(tx, hiding{az}, &summary.OverviewRequest{Totals: true}))
		}},
		{"unpaged-services", func(tx *state.Tx) any {
			return must(service.Services(tx, az, &summary.ServicesRequest{InstanceHealth: true}))
		}},
		{"service", func(tx *state.Tx) any {
			return []any{details(tx, "instances", summary.PageRequest{}), history(tx, timeline.Request{Service: "everywhere", Limit: 1000}),
				history(tx, timeline.Request{Service: "everywhere", Limit: 1000, Type: catalog.Deregistration}),
				history(tx, timeline.Request{Service: "everywhere", Latest: true, On: catalog.ListOf(shown...)})}
		}},
		{"service-search", func(tx *state.Tx) any {
			return details(tx, "instances", summary.PageRequest{Search: "node", Sort: "-address"})
		}},
		{"service-tags", func(tx *state.Tx) any { return details(tx, "tags", summary.PageRequest{}) }},
		{"instance", func(tx *state.Tx) any {
			return history(tx, timeline.Request{Service: "everywhere", Node: "node-1", Limit: 1000})
		}},
		{"nodes", func(tx *state.Tx) any { return must(service.NodePage(tx, az, &summary.PageRequest{})) }},
		{"nodes-search", func(tx *state.Tx) any {
			return must(service.NodePage(tx, az, &summary.PageRequest{Search: "node", Sort: "-address"}))
		}},
		{"unpaged-overview", func(tx *state.Tx) any { return must(service.Overview(tx, az, &summary.OverviewRequest{})) }},
		{"unpaged-nodes", func(tx *state.Tx) any { return must(service.Nodes(tx, az, &summary.NodesRequest{})) }},
	}
	for _, nodes := range []int{2000, 20_000} {
		b.Run(fmt.Sprint("nodes=", nodes), func(b *testing.B) {
			db := fleet(b, nodes)
			service.Compact = new(summary.CompactCatalog)
			for _, page := range pages {
				b.Run(page.name, func(b *testing.B) {
					b.ReportAllocs()
					var size int
					page.read(db.Read())
					for b.Loop() {
						changeInstance(b, db)
						body, err := json.Marshal(page.read(db.Read()))
						size = len(must(body, 0, err))
					}
					b.ReportMetric(float64(size), "response-B")
				})
			}
		})
	}
}

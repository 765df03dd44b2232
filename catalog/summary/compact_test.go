package summary_test

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"reflect"
	"testing"

	"github.com/google/go-cmp/cmp"

	"lictor/catalog"
	"lictor/catalog/summary"
	"lictor/internal/acl"
	"lictor/internal/state"
)

// hidingServices may read all nodes, and all services but s1 and the sidecar p1.
type hidingServices struct{ acl.Authorizer }

func (hidingServices) Allow(resource acl.Resource, name string, access acl.Access) bool {
	return resource != acl.Service || (name != "s1" && name != "p1" && access != acl.ReadAll)
}

// randomMeshWrite adds what randomWrite lacks: several sidecars per instance, maintenance reasons, and names in both cases.
func randomMeshWrite(t *testing.T, c *catalog.Service, r *rand.Rand) {
	node, id := pick(r, "n1", "N1", "n3", "n10"), pick(r, "a", "i1", "I2", "p2", "p3")
	i := &catalog.Instance{ID: id, Service: pick(r, "s0", "s0", "S0", "s1", "p1"), Tags: pick(r, nil, []string{"", "a,b"}, []string{"x", "x"}),
		Meta: map[string]string{summary.ExternalSourceKey: pick(r, "", "nomad", "kubernetes")}}
	if i.Connect.Native = r.IntN(8) == 0; r.IntN(2) == 0 {
		i.Kind = catalog.ConnectProxy
		i.Proxy = catalog.Proxy{DestinationServiceName: pick(r, "s0", "s1"), DestinationServiceID: pick(r, "", "I1", "i2"), Mode: pick(r, "", "transparent")}
	}
	check := &catalog.Check{CheckID: pick(r, id, "_service_maintenance:"+id), ServiceID: id, Notes: pick(r, "", "one", "two"),
		Status: pick(r, catalog.Passing, catalog.Warning, catalog.Critical)}
	register := &catalog.Register{Node: node, Address: "a", Service: i, Checks: []*catalog.Check{check}}
	cmd := pick[state.Command](r, register, register, &catalog.Deregister{Node: node, CheckID: pick(r, check.CheckID, "_node_maintenance")})
	if _, err := c.Log.Apply(t.Context(), cmd); err != nil {
		t.Fatal(err)
	}
}

func expectFreshResults(t *testing.T, compact summary.Service, tx *state.Tx) {
	t.Helper()
	for _, az := range []acl.Authorizer{acl.AllowAll(), hiding{acl.AllowAll()}, hidingServices{acl.AllowAll()}} {
		q := &summary.ServicesRequest{InstanceHealth: true, OmitNodes: true}
		if got, want := must(compact.Services(tx, az, q)), must(service.Services(tx, az, q)); !reflect.DeepEqual(got, want) {
			t.Fatalf("%T: %s", az, cmp.Diff(want.Listing, got.Listing))
		}
		got, want := must(compact.Overview(tx, az, &summary.OverviewRequest{Totals: true})), must(service.Overview(tx, az, &summary.OverviewRequest{}))
		if got.Nodes[0] != sum(want.Nodes) || got.Services[0] != sum(want.Services) {
			t.Fatalf("%T: totals %+v differ from %+v", az, got, want)
		}
	}
}

func TestCompactCatalogEqualsFreshEvaluation(t *testing.T) {
	for seed := range uint64(3) {
		t.Run(fmt.Sprint("seed=", seed), func(t *testing.T) {
			r, c, compact := rand.New(rand.NewPCG(seed, 1)), newCatalog(t), service
			compact.Compact = new(summary.CompactCatalog)
			db := c.Log.DB()
			var snapshot bytes.Buffer
			var reads []*state.Tx
			for step := range 120 {
				for range 1 + r.IntN(3) {
					pick(r, randomWrite, randomMeshWrite)(t, c, r)
					reads = append(reads, db.Read())
				}
				var err error
				switch step {
				case 40:
					_, err = db.Snapshot().WriteTo(&snapshot)
				case 80:
					err = db.Restore(&snapshot)
				}
				if err != nil {
					t.Fatal(err)
				}
				expectFreshResults(t, compact, db.Read())
				expectFreshResults(t, compact, pick(r, reads[max(0, len(reads)-10):]...)) // an overtaken evaluation
			}
		})
	}
}

func TestServiceListReadsOnlyChangedNodes(t *testing.T) {
	const nodes = 1000
	c, compact := newCatalog(t), service
	compact.Compact = new(summary.CompactCatalog)
	next := 0
	add := func() {
		next++
		register(t, c, fmt.Sprint("n", next), catalog.Instance{ID: "web", Service: "web"}, catalog.Passing)
	}
	for range nodes {
		add()
	}
	allocations := testing.AllocsPerRun(3, func() {
		add()
		must(compact.Services(c.Log.DB().Read(), acl.AllowAll(), &summary.ServicesRequest{OmitNodes: true}))
	})
	if allocations >= nodes {
		t.Errorf("%v allocations for a write and a read, want less than one per node", allocations)
	}
}

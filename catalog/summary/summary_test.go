package summary_test

import (
	"reflect"
	"testing"

	"lictor/catalog"
	"lictor/catalog/summary"
	"lictor/internal/acl"
	"lictor/internal/mesh/configentry"
	"lictor/internal/state"
)

var service = summary.Service{Gateways: configentry.Gateways{}, Datacenter: "dc1", Domain: "consul."}

func newCatalog(t testing.TB) *catalog.Service {
	log, err := state.NewLocal(1, append(configentry.Tables(), catalog.Tables()...)...)
	if err != nil {
		t.Fatal(err)
	}
	return &catalog.Service{Log: log, Datacenter: "dc1"}
}

// register adds an instance with one check, on a node with one passing check.
func register(t testing.TB, c *catalog.Service, node string, i catalog.Instance, status string) {
	i.Port = 80
	_, err := c.Register(t.Context(), acl.AllowAll(), &catalog.Register{Datacenter: "dc1", Node: node, Address: "192.0.2.1", Service: &i, Checks: []*catalog.Check{
		{CheckID: "host", Name: "host", Status: catalog.Passing}, {CheckID: i.ID, Name: i.Service, ServiceID: i.ID, Status: status},
	}})
	if err != nil {
		t.Fatal(err)
	}
}

func TestServicesCountNodeChecksOnce(t *testing.T) {
	c := newCatalog(t)
	proxy := func(mode string) catalog.Instance {
		return catalog.Instance{ID: "proxy", Service: "web-proxy", Kind: catalog.ConnectProxy, Proxy: catalog.Proxy{DestinationServiceName: "web", Mode: mode}}
	}
	register(t, c, "a", catalog.Instance{ID: "web1", Service: "web", Tags: []string{"x"}}, catalog.Warning)
	register(t, c, "a", catalog.Instance{ID: "web2", Service: "web", Tags: []string{"x", "y"}}, catalog.Warning)
	register(t, c, "b", catalog.Instance{ID: "web1", Service: "web"}, catalog.Warning)
	register(t, c, "a", proxy("direct"), catalog.Critical)
	register(t, c, "b", proxy("transparent"), catalog.Critical)
	want := summary.Summary{Name: "web", Datacenter: "dc1", Tags: []string{"x", "y"}, Nodes: []string{"a", "b"}, InstanceCount: 3,
		ChecksPassing: 2, ChecksWarning: 3, ChecksCritical: 2}

	tx := c.Log.DB().Read()
	list, _, err := service.Services(tx, acl.AllowAll(), &summary.ServicesRequest{})
	if err != nil {
		t.Fatal(err)
	}
	instances, _ := catalog.ServiceEntries(tx, "web")
	proxies, _ := catalog.ProxyEntries(tx, "web")
	for _, got := range []summary.Summary{list.Rows[0].Summary, *summary.Of("web", append(instances, proxies...), false)} {
		if !reflect.DeepEqual(got, want) {
			t.Errorf("got %+v, want %+v", got, want)
		}
	}
}

func TestGatewayKindDumpWatchesOnlyGatewayHealth(t *testing.T) {
	c := newCatalog(t)
	web, gateway := catalog.Instance{ID: "web", Service: "web"}, catalog.Instance{ID: "mgw", Service: "mgw", Kind: catalog.MeshGatewayKind}
	register(t, c, "a", web, catalog.Passing)
	register(t, c, "b", gateway, catalog.Passing)
	tx := c.Log.DB().Read()
	dump, _, err := service.ServiceDump(tx, acl.AllowAll(), &summary.DumpRequest{Kind: catalog.MeshGatewayKind, UseKind: true, NoGateways: true})
	if err != nil || len(dump.Entries) != 1 {
		t.Fatalf("got %+v, %v", dump, err)
	}
	if register(t, c, "a", web, catalog.Critical); tx.Watch().Fired() {
		t.Error("the check of another service fired the watch")
	}
	if register(t, c, "b", gateway, catalog.Critical); !tx.Watch().Fired() {
		t.Error("the gateway's check did not fire the watch")
	}
}

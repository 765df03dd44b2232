package summary_test

import (
	"maps"
	"testing"

	"lictor/catalog"
	"lictor/catalog/summary"
	"lictor/internal/acl"
	"lictor/internal/state"
)

func TestInstanceHealth(t *testing.T) {
	c := newCatalog(t)
	web := func(id string) catalog.Instance { return catalog.Instance{ID: id, Service: "web"} }
	sidecar := func(id string) catalog.Instance {
		return catalog.Instance{ID: "proxy", Service: "web-proxy", Kind: catalog.ConnectProxy, Proxy: catalog.Proxy{DestinationServiceName: "web", DestinationServiceID: id}}
	}
	register(t, c, "a", web("passing"), catalog.Passing)
	register(t, c, "a", web("meshed"), catalog.Passing)
	register(t, c, "a", sidecar("meshed"), catalog.Critical)
	register(t, c, "b", web("one"), catalog.Passing)
	register(t, c, "b", web("two"), catalog.Passing)
	register(t, c, "b", sidecar(""), catalog.Warning)
	register(t, c, "c", web("drained"), catalog.Critical)
	for _, r := range []*catalog.Register{
		{Node: "c", Checks: []*catalog.Check{{CheckID: "_node_maintenance", Name: "maintenance", Status: catalog.Critical, Notes: "kernel"}}},
		{Node: "d", Service: new(web("unchecked"))},
	} {
		r.Datacenter, r.Address = "dc1", "192.0.2.1"
		if _, err := c.Register(t.Context(), acl.AllowAll(), r); err != nil {
			t.Fatal(err)
		}
	}
	list, _, err := service.Services(c.Log.DB().Read(), acl.AllowAll(), &summary.ServicesRequest{InstanceHealth: true})
	if err != nil {
		t.Fatal(err)
	}
	for i, want := range []summary.InstanceHealth{
		{Passing: 1, Warning: 2, Critical: 1, Maintenance: 1, Unchecked: 1, MaintenanceReason: "kernel"},
		{Warning: 1, Critical: 1},
	} {
		if got := list.Rows[i]; *got.InstanceHealth != want {
			t.Errorf("%s: got %+v, want %+v", got.Name, *got.InstanceHealth, want)
		}
	}
}

// The list, its total and the details agree. Only the sidecar's own failure is expected while it is drained.
func TestDrainedSidecar(t *testing.T) {
	c := newCatalog(t)
	sidecar := catalog.Instance{ID: "proxy", Service: "web-proxy", Kind: catalog.ConnectProxy, Proxy: catalog.Proxy{DestinationServiceName: "web"}}
	drain := func(node, id string) {
		check := &catalog.Check{CheckID: "_service_maintenance:" + id, Name: "maintenance", ServiceID: id, Status: catalog.Critical}
		if _, err := c.Register(t.Context(), acl.AllowAll(), &catalog.Register{Node: node, Datacenter: "dc1", Address: "192.0.2.1",
			Checks: []*catalog.Check{check}}); err != nil {
			t.Fatal(err)
		}
	}
	for node, status := range map[string]string{"healthy": catalog.Passing, "failing": catalog.Critical, "drained": catalog.Passing} {
		register(t, c, node, catalog.Instance{ID: "web", Service: "web"}, status)
		register(t, c, node, sidecar, catalog.Critical)
		drain(node, "proxy")
	}
	drain("drained", "web")

	tx, want := c.Log.DB().Read(), map[string]int{"critical": 1, "maintenance": 1, "sidecar-drained": 1}
	list := must(service.Services(tx, acl.AllowAll(), &summary.ServicesRequest{InstanceHealth: true})).Rows
	if got := *list[0].InstanceHealth; got != (summary.InstanceHealth{Critical: 1, Maintenance: 2, SidecarDrained: 1}) {
		t.Errorf("list: got %+v", got)
	}
	page, err := summary.PageServices(nil, list, "", &summary.PageRequest{Status: "sidecar-drained"})
	if err != nil || page.Matches != 1 || !maps.Equal(page.Health, want) {
		t.Errorf("page: got %+v, %v", page, err)
	}
	if details := must(service.Details(tx, acl.AllowAll(), &summary.DetailsRequest{Service: "web"})); !maps.Equal(details.Health, want) {
		t.Errorf("details: got %v, want %v", details.Health, want)
	}
}

// An ingress links every gateway to the service web.
type ingress struct{ summary.Gateways }

func (ingress) ServicesOf(_ *state.Tx, gateway string) ([]*catalog.GatewayService, uint64) {
	link := &catalog.GatewayService{GatewayKind: catalog.IngressGateway}
	link.Gateway.Name, link.Service.Name = gateway, "web"
	return []*catalog.GatewayService{link}, 1
}

func TestGatewayServicesFollowSidecars(t *testing.T) {
	c := newCatalog(t)
	sidecar := catalog.Instance{ID: "proxy", Service: "web-proxy", Kind: catalog.ConnectProxy, Proxy: catalog.Proxy{DestinationServiceName: "web"}}
	register(t, c, "a", catalog.Instance{ID: "web", Service: "web"}, catalog.Passing)
	register(t, c, "a", sidecar, catalog.Passing)
	gateways, request := summary.Service{Gateways: ingress{}}, &summary.GatewayRequest{Gateway: "edge", InstanceHealth: true}
	tx := c.Log.DB().Read()
	_, before, err := gateways.GatewayServices(tx, acl.AllowAll(), request)
	if err != nil {
		t.Fatal(err)
	}
	register(t, c, "a", sidecar, catalog.Critical)
	if !tx.Watch().Fired() {
		t.Error("the sidecar's check did not fire the watch")
	}
	list, after, err := gateways.GatewayServices(c.Log.DB().Read(), acl.AllowAll(), request)
	if err != nil {
		t.Fatal(err)
	}
	if got := *list.Rows[0].InstanceHealth; got != (summary.InstanceHealth{Critical: 1}) {
		t.Errorf("got %+v, want one critical instance", got)
	}
	if after <= before {
		t.Errorf("the index went from %d to %d", before, after)
	}
	if n := list.Rows[0].ChecksCritical; n != 0 {
		t.Errorf("ChecksCritical is %d, but must not depend on the request for instance health", n)
	}
}

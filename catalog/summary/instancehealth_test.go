package summary_test

import (
	"testing"

	"lictor/catalog"
	"lictor/catalog/summary"
	"lictor/internal/acl"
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

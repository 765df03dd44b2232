package preparedquery

import (
	"testing"

	"lictor/catalog"
	"lictor/internal/acl"
)

func TestEmptyTagsAreNull(t *testing.T) {
	k := newManager(t)
	r := &catalog.Register{Node: "n3", Address: "10.0.0.3", Service: &catalog.Instance{Service: "db", Tags: []string{}},
		Check: &catalog.Check{Name: "c", Status: catalog.Passing}}
	if _, err := k.Catalog.Register(t.Context(), acl.AllowAll(), r); err != nil {
		t.Fatal(err)
	}
	k.add(t, Query{Name: "db", Service: Service{Service: "db"}})
	if e := k.run(t, "db").Nodes[0]; e.Service.Tags != nil || e.Checks[0].ServiceTags != nil {
		t.Errorf("got tags %#v and %#v", e.Service.Tags, e.Checks[0].ServiceTags)
	}
	if catalog.FindInstance(k.Log.DB().Read(), "n3", "db").Tags == nil {
		t.Error("the stored row was modified")
	}
}

func TestPeerQueryFindsNoLocalInstances(t *testing.T) {
	k := newManager(t)
	k.add(t, Query{Name: "web", Service: Service{Service: "web", Peer: "west",
		Failover: Failover{Targets: []Target{{}, {Peer: "east", Datacenter: "dc2"}}}}})
	if r := k.run(t, "web"); len(r.Nodes) != 0 || !r.FailsOver {
		t.Errorf("got %+v", r)
	}
}

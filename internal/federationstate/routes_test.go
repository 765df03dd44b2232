package federationstate

import (
	"slices"
	"testing"

	"lictor/catalog"
	"lictor/internal/acl"
	"lictor/internal/state"
	"lictor/raftstore"
)

// A token that may register the service "consul" must not expose an address of its choice through a gateway.
func TestRoutesLeadOnlyToServersInGossip(t *testing.T) {
	log, err := state.NewLocal(1, append(catalog.Tables(), Table, raftstore.RequiredFeatures)...)
	if err != nil {
		t.Fatal(err)
	}
	apply := func(c state.Command) {
		t.Helper()
		if _, err := log.Apply(t.Context(), c); err != nil {
			t.Fatal(err)
		}
	}
	for _, node := range []string{"s1", "database"} {
		apply(&catalog.Register{Node: node, Address: "192.0.2.66", Service: &catalog.Instance{ID: "consul", Service: "consul", Port: 5432}})
	}
	members := []Server{{"s1", "192.0.2.1:8300"}, {"unregistered", "192.0.2.2:8300"}}
	s := &Service{Datacenter: "dc1", Configured: true, Members: func() ([]Server, <-chan struct{}) { return members, nil }}
	expect := func(when string, want []Server) {
		t.Helper()
		routes, _, err := s.Routes(log.DB().Read(), acl.AllowAll(), nil)
		if err != nil || !slices.Equal(routes.Servers, want) {
			t.Errorf("%s: got %v and %v, want %v", when, routes.Servers, err, want)
		}
	}
	expect("without the feature", nil)
	apply(&raftstore.RequireFeature{Name: Feature})
	expect("in effect", members[:1])
	s.Configured = false
	expect("without the key", nil)
}

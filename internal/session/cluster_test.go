package session

import (
	"context"
	"testing"

	"lictor/catalog"
	"lictor/internal/acl"
	"lictor/internal/rpc"
	"lictor/internal/state"
)

// Older servers would drop Session.Agent, so replicas would differ.
func TestClusterSessionBeforeFinalizationNeedsTheClusterNode(t *testing.T) {
	log, err := state.NewLocal(1, catalog.Tables()...)
	if err != nil {
		t.Fatal(err)
	}
	for _, r := range []*catalog.Register{{Node: "lb"}, {Node: "_cluster", Checks: []*catalog.Check{{CheckID: "web"}}}} {
		if _, err := log.Apply(t.Context(), r); err != nil {
			t.Fatal(err)
		}
	}
	c := Cluster{Node: "_cluster", RequireFeature: func(context.Context, string) error { return rpc.Errorf(rpc.Invalid, "not finalized") }}
	s := &Session{Node: "lb", NodeChecks: CheckIDs{catalog.SerfHealth}, Checks: []string{"web"}}
	if err := c.place(t.Context(), log.DB().Read(), acl.DenyAll(), s); rpc.CodeOf(err) != rpc.PermissionDenied {
		t.Errorf("without session:write on _cluster: %v", err)
	}
	if err := c.place(t.Context(), log.DB().Read(), acl.AllowAll(), s); err != nil || s.Node != "_cluster" || s.Agent != "" || len(s.NodeChecks) > 0 {
		t.Errorf("got %+v, %v", s, err)
	}
}

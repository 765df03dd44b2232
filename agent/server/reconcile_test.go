package server

import (
	"context"
	"log/slog"
	"net/netip"
	"reflect"
	"testing"

	"lictor/catalog"
	"lictor/gossip"
	"lictor/internal/schema"
	"lictor/internal/state"
	"lictor/raftstore"
)

// racingLog runs a function once, between the reconciler's read and its first write.
type racingLog struct {
	*state.Local
	race func()
}

func (l *racingLog) Apply(ctx context.Context, cmd state.Command) (any, error) {
	if race := l.race; race != nil {
		l.race = nil
		race()
	}
	return l.Local.Apply(ctx, cmd)
}

func (*racingLog) Servers() ([]raftstore.Server, uint64, error) { return nil, 0, nil }

func (*racingLog) StepDown(context.Context) error { return nil }

func TestReconcilePreservesConcurrentAntiEntropySync(t *testing.T) {
	const id, otherID = "7f2c5a3e-0000-4000-8000-000000000001", "7f2c5a3e-0000-4000-8000-000000000002"
	node := func(id, address, zone string) *catalog.Node {
		return &catalog.Node{ID: id, Node: "n1", Address: address, Datacenter: "dc1", TaggedAddresses: map[string]string{"wan": zone},
			Meta: map[string]string{"zone": zone}, Locality: &catalog.Locality{Region: "r", Zone: zone}}
	}
	for name, c := range map[string]struct {
		stored *catalog.Node
		status string
		leader string
		noRace bool
	}{
		"new node":                     {status: catalog.Passing},
		"member recovers":              {stored: node(id, "::1", "old"), status: catalog.Passing},
		"member fails":                 {stored: node(id, "::1", "old"), status: catalog.Critical},
		"new address":                  {stored: node(id, "::2", "old"), status: catalog.Passing},
		"new ID":                       {stored: node(otherID, "::1", "old"), status: catalog.Passing},
		"leader reloads":               {stored: node(id, "::1", "old"), status: catalog.Passing, leader: "n1"},
		"leader with new address":      {stored: node(id, "::2", "old"), status: catalog.Passing, leader: "n1"},
		"new identity without a race":  {stored: node(otherID, "::2", "new"), status: catalog.Passing, noRace: true},
		"leader replaces stale fields": {stored: node(id, "::1", "old"), status: catalog.Passing, leader: "n1", noRace: true},
	} {
		t.Run(name, func(t *testing.T) {
			local, err := state.NewLocal(10, schema.Tables()...)
			if err != nil {
				t.Fatal(err)
			}
			own, want := node(id, "::1", "old"), node(id, "::1", "new")
			log := &racingLog{Local: local}
			rc := &reconciler{node: log, nodeName: c.leader, datacenter: "dc1", log: slog.New(slog.DiscardHandler),
				catalogNode: func() *catalog.Node { return own },
				tags:        func() gossip.Tags { return gossip.Tags{} },
			}
			sync := func(n *catalog.Node) {
				if _, err := local.Apply(t.Context(), &catalog.Register{ID: n.ID, Node: n.Node, Address: n.Address, Datacenter: n.Datacenter,
					TaggedAddresses: n.TaggedAddresses, NodeMeta: n.Meta, Locality: n.Locality}); err != nil {
					t.Fatal(err)
				}
			}
			if c.stored != nil {
				sync(c.stored)
			}
			if c.noRace {
				own = want
			} else {
				log.race = func() { own = want; sync(want) }
			}

			m := gossip.Member{Name: "n1", Addr: netip.MustParseAddr("::1"), Meta: gossip.Tags{ID: id, Datacenter: "dc1"}}
			if err := rc.register(t.Context(), m, c.status, ""); err != nil {
				t.Fatal(err)
			}
			tx := local.DB().Read().Unwatched()
			got := *catalog.FindNode(tx, "n1")
			if got.CreateIndex, got.ModifyIndex = 0, 0; !reflect.DeepEqual(&got, want) {
				t.Errorf("node is %+v, want %+v", got, *want)
			}
			if check := catalog.FindCheck(tx, "n1", serfCheckID); check == nil || check.Status != c.status {
				t.Errorf("serfHealth is %+v, want %s", check, c.status)
			}
		})
	}
}

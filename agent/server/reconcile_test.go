package server

import (
	"context"
	"log/slog"
	"net/netip"
	"reflect"
	"testing"
	"testing/synctest"
	"time"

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

// A pass seems to take an hour if the server is paused during it.
func TestWaitBetweenPassesIsLimited(t *testing.T) {
	for pass, want := range map[time.Duration]time.Duration{3 * time.Second: 3 * time.Second, time.Hour: 10 * time.Second} {
		synctest.Test(t, func(t *testing.T) {
			rc := &reconciler{events: make(chan gossip.Event, 1)}
			rc.events <- gossip.Event{Member: gossip.Member{Name: "first"}}
			start, second := time.Now(), make(chan time.Time, 1)
			go rc.schedulePasses(t.Context(), func(_ context.Context, changed map[string]bool, _ bool) {
				if changed["first"] {
					rc.events <- gossip.Event{Member: gossip.Member{Name: "second"}}
					time.Sleep(pass)
				} else if changed["second"] {
					second <- time.Now()
				}
			})
			if got := (<-second).Sub(start) - pass; got != want {
				t.Errorf("after a pass of %s, the next event waited for %s, want %s", pass, got, want)
			}
		})
	}
}

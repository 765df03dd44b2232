package coordinate

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"math"
	"testing"
	"time"

	"lictor/internal/acl"
	"lictor/internal/state"
)

func newCoordinate(height, adjustment float64, vec ...float64) *Coordinate {
	return &Coordinate{Vec: append(vec, make([]float64, Dimensions-len(vec))...), Error: 1.5, Height: height, Adjustment: adjustment}
}

func TestDistance(t *testing.T) {
	for _, c := range []struct {
		a, b *Coordinate
		want time.Duration
	}{
		{newCoordinate(0, 0), newCoordinate(0, 0), 0},
		{newCoordinate(0, 0, 3, 4), newCoordinate(0, 0), 5 * time.Second},
		{newCoordinate(0.1, 0, 3, 4), newCoordinate(0.2, 0), 5300 * time.Millisecond},
		{newCoordinate(0, -1, 3, 4), newCoordinate(0, 0.5), 4500 * time.Millisecond},
		{newCoordinate(0.1, -10, 3, 4), newCoordinate(0.2, 0), 5300 * time.Millisecond}, // adjustments that make the distance negative are ignored
		{newCoordinate(0, 0, 1e300), newCoordinate(0, 0, -1e300), math.MaxInt64},
	} {
		if got := c.a.Distance(c.b); (got - c.want).Abs() > time.Microsecond {
			t.Errorf("%v to %v: got %s, want %s", c.a, c.b, got, c.want)
		}
		if c.a.Distance(c.b) != c.b.Distance(c.a) {
			t.Errorf("%v to %v is not symmetric", c.a, c.b)
		}
	}
}

func TestDistanceToSelfIsZero(t *testing.T) {
	_, log := newStore(t)
	coordinates := []*Entry{{Node: "a", Coord: newCoordinate(0.1, 0)}, {Node: "b", Coord: newCoordinate(0, 0)}}
	if _, err := log.Apply(context.Background(), &BatchUpdate{Entries: coordinates}); err != nil {
		t.Fatal(err)
	}
	if rtt, ok := Distance(log.DB().Read(), "a", "A"); rtt != 0 || !ok {
		t.Errorf("got %s, %v", rtt, ok)
	}
	if rtt, _ := Distance(log.DB().Read(), "a", "b"); rtt != 100*time.Millisecond {
		t.Errorf("to another node: got %s", rtt)
	}
}

func TestValid(t *testing.T) {
	for _, c := range []struct {
		c    *Coordinate
		want bool
	}{
		{newCoordinate(0, 0), true},
		{nil, false},
		{&Coordinate{Vec: []float64{1, 2}}, false},
		{newCoordinate(math.NaN(), 0), false},
		{newCoordinate(0, math.Inf(1)), false},
		{newCoordinate(0, 0, math.Inf(-1)), false},
	} {
		if c.c.Valid() != c.want {
			t.Errorf("%v: got %v", c.c, !c.want)
		}
	}
}

func newStore(t *testing.T) (*Service, *state.Local) {
	t.Helper()
	log, err := state.NewLocal(10, Tables()...)
	if err != nil {
		t.Fatal(err)
	}
	return &Service{Log: log, HasNode: func(_ *state.Tx, node string) bool { return node != "unknown" }}, log
}

func TestUpdate(t *testing.T) {
	s, log := newStore(t)
	ctx, all := context.Background(), acl.AllowAll()
	update := func(node string, c *Coordinate) error {
		_, err := s.Update(ctx, all, &Update{Node: node, Coord: c})
		return err
	}
	for _, node := range []string{"a", "b", "unknown", ""} {
		if err := update(node, newCoordinate(0.5, 0)); err != nil {
			t.Errorf("%q: %v", node, err)
		}
	}
	if err := update("a", &Coordinate{Vec: []float64{1}}); err == nil || err.Error() != "incompatible coordinate" {
		t.Errorf("got %v", err)
	}
	tx := log.DB().Read()
	found, index, _ := s.Nodes(tx, all, &Nodes{})
	if len(found.Rows) != 2 || found.Rows[0].Node != "a" || found.Rows[1].Node != "b" || found.Filtered {
		t.Errorf("got %v", found)
	}
	if b, _ := json.Marshal(found.Rows[0]); string(b) != `{"Node":"a","Segment":"","Coord":{"Vec":[0,0,0,0,0,0,0,0],"Error":1.5,"Adjustment":0,"Height":0.5}}` {
		t.Errorf("got %s", b)
	}
	if rtt, ok := Distance(tx, "A", "b"); !ok || rtt != time.Second {
		t.Errorf("got %s, %v", rtt, ok)
	}
	if _, ok := Distance(tx, "a", "unknown"); ok {
		t.Error("the distance to an unknown node is known")
	}
	// An identical update is a no-op.
	if err := update("a", newCoordinate(0.5, 0)); err != nil {
		t.Fatal(err)
	}
	if _, again, _ := s.Nodes(log.DB().Read(), all, &Nodes{}); again != index || tx.Watch().Fired() {
		t.Errorf("an identical coordinate moved the index from %d to %d", index, again)
	}
	if err := update("a", newCoordinate(0.6, 0)); err != nil {
		t.Fatal(err)
	}
	if _, again, _ := s.Nodes(log.DB().Read(), all, &Nodes{}); again <= index || !tx.Watch().Fired() {
		t.Errorf("a new coordinate left the index at %d", again)
	}
	if found, _, _ := s.Nodes(log.DB().Read(), all, &Nodes{Segment: "x"}); len(found.Rows) != 0 {
		t.Errorf("got %v", found)
	}
}

func TestOneNode(t *testing.T) {
	s, log := newStore(t)
	all := acl.AllowAll()
	put := func(node string, height float64) {
		t.Helper()
		if _, err := log.Apply(context.Background(), &BatchUpdate{Entries: []*Entry{{Node: node, Coord: newCoordinate(height, 0)}, nil}}); err != nil {
			t.Fatal(err)
		}
	}
	put("a", 1)
	tx := log.DB().Read()
	found, index, err := s.Node(tx, all, &OneNode{Node: "A"})
	if err != nil || len(found) != 1 {
		t.Fatalf("got %v, %v", found, err)
	}
	put("b", 1)
	if tx.Watch().Fired() {
		t.Error("woken by another node")
	}
	put("a", 2)
	if _, again, _ := s.Node(log.DB().Read(), all, &OneNode{Node: "a"}); again <= index || !tx.Watch().Fired() {
		t.Errorf("index %d, then %d", index, again)
	}
	removal := log.DB().Write(99)
	Remove(removal, "a")
	removal.Commit()
	if found, again, _ := s.Node(log.DB().Read(), all, &OneNode{Node: "a"}); len(found) != 0 || again != 99 {
		t.Errorf("got %v at %d", found, again)
	}
}

func TestSnapshotRestoresCoordinates(t *testing.T) {
	s, log := newStore(t)
	other, copied := newStore(t)
	if _, err := s.Update(context.Background(), acl.AllowAll(), &Update{Node: "a", Segment: "s", Coord: newCoordinate(1, 2, 3, 4)}); err != nil {
		t.Fatal(err)
	}
	var b bytes.Buffer
	if _, err := log.DB().Snapshot().WriteTo(&b); err != nil {
		t.Fatal(err)
	}
	if err := copied.DB().Restore(&b); err != nil {
		t.Fatal(err)
	}
	want, index, _ := s.Nodes(log.DB().Read(), acl.AllowAll(), &Nodes{})
	got, at, _ := other.Nodes(copied.DB().Read(), acl.AllowAll(), &Nodes{})
	a, _ := json.Marshal(want)
	if b, _ := json.Marshal(got); string(a) != string(b) || index != at {
		t.Errorf("got %s, want %s", b, a)
	}
}

func TestServiceEnforcesACLs(t *testing.T) {
	s, log := newStore(t)
	if _, err := s.Update(context.Background(), acl.AllowAll(), &Update{Node: "a", Coord: newCoordinate(1, 0)}); err != nil {
		t.Fatal(err)
	}
	denied := new(acl.Denial)
	if _, err := s.Update(context.Background(), acl.DenyAll(), &Update{Node: "a"}); !errors.As(err, &denied) {
		t.Errorf("update: %v", err)
	}
	if found, _, _ := s.Nodes(log.DB().Read(), acl.DenyAll(), &Nodes{}); len(found.Rows) != 0 || !found.Filtered {
		t.Errorf("nodes: %v", found)
	}
	if _, _, err := s.Node(log.DB().Read(), acl.DenyAll(), &OneNode{Node: "a"}); !errors.As(err, &denied) {
		t.Errorf("node: %v", err)
	}
}

package preparedquery

import (
	"maps"
	"slices"
	"strings"
	"testing"

	"lictor/catalog"
	"lictor/catalog/coordinate"
	"lictor/internal/acl"
)

// newNearManager has an instance of db on the nodes a to e, whose addresses are 10.0.1.1 to 10.0.1.5.
func newNearManager(t *testing.T, positions map[string]float64) *Manager {
	k := newManager(t)
	k.Catalog.Distance = coordinate.Distance
	for i, node := range []string{"a", "b", "c", "d", "e"} {
		r := &catalog.Register{Node: node, Address: "10.0.1." + string(rune('1'+i)), Service: &catalog.Instance{Service: "db"}}
		if _, err := k.Catalog.Register(t.Context(), acl.AllowAll(), r); err != nil {
			t.Fatal(err)
		}
	}
	update := &coordinate.BatchUpdate{}
	for node, x := range positions {
		update.Entries = append(update.Entries, &coordinate.Entry{Node: node, Coord: &coordinate.Coordinate{Vec: []float64{x, 0, 0, 0, 0, 0, 0, 0}}})
	}
	if _, err := k.Log.Apply(t.Context(), update); err != nil {
		t.Fatal(err)
	}
	k.add(t, Query{Name: "db", Service: Service{Service: "db", Near: NearAgent}})
	return k
}

// nodesByPosition lists the nodes that appear at each position of a result, such as "a bc bc".
func nodesByPosition(r *Response) string {
	seen := make([]map[string]bool, len(r.Nodes))
	for i := range seen {
		seen[i] = map[string]bool{}
	}
	for range 200 {
		for i, e := range r.Choose(0) {
			seen[i][e.Node.Node] = true
		}
	}
	var positions []string
	for _, nodes := range seen {
		positions = append(positions, strings.Join(slices.Sorted(maps.Keys(nodes)), ""))
	}
	return strings.Join(positions, " ")
}

func TestNearShufflesEqualDistances(t *testing.T) {
	const shuffled = "abcde abcde abcde abcde abcde"
	for name, c := range map[string]struct {
		positions map[string]float64
		execute   Execute
		want      string
	}{
		"no coordinates":     {nil, Execute{Agent: "n1"}, shuffled},
		"unknown origin":     {map[string]float64{"a": 1, "b": 2}, Execute{Agent: "n1"}, shuffled},
		"some coordinates":   {map[string]float64{"n1": 0, "e": 1, "c": 2, "d": 2}, Execute{Agent: "n1"}, "e cd cd ab ab"},
		"agent's node":       {nil, Execute{Agent: "C"}, "c abde abde abde abde"},
		"client's node":      {nil, Execute{Agent: "a", Near: NearIP, IP: "10.0.1.3"}, "c abde abde abde abde"},
		"named node":         {nil, Execute{Agent: "a", Near: "c"}, "c abde abde abde abde"},
		"same coordinate":    {map[string]float64{"a": 0, "b": 1, "c": 0}, Execute{Agent: "c"}, "c a b de de"},
		"unknown client IP":  {nil, Execute{Agent: "a", Near: NearIP, IP: "10.9.9.9"}, shuffled},
		"distinct distances": {map[string]float64{"n1": 0, "a": 5, "b": 4, "c": 3, "d": 2, "e": 1}, Execute{Agent: "n1"}, "e d c b a"},
	} {
		k := newNearManager(t, c.positions)
		c.execute.Name = "db"
		r, _, err := k.Execute(k.Log.DB().Read(), acl.AllowAll(), &c.execute)
		if err != nil {
			t.Fatal(err)
		}
		if got := nodesByPosition(r); got != c.want {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
		if c.want == shuffled && r.Sorted {
			t.Errorf("%s: an agent of 0.3.0 would not shuffle the result", name)
		}
	}
}

package external

import (
	"slices"
	"testing"
)

func TestPlacement(t *testing.T) {
	const key = "db\x00tcp"
	servers := []string{"a", "b", "c"}
	var order []string
	for left := slices.Clone(servers); len(left) > 0; {
		id := preferred(left, key)
		order = append(order, id)
		left = slices.DeleteFunc(left, func(other string) bool { return other == id })
	}
	first, second, third, refusal := order[0], order[1], order[2], []uint64{hash(key)}
	for name, c := range map[string]struct {
		refused map[string][]uint64
		want    placement
	}{
		"one refusal":              {map[string][]uint64{first: refusal, second: nil, third: nil}, placement{order[:2], second, false}},
		"every server refuses":     {map[string][]uint64{first: refusal, second: refusal, third: refusal}, placement{order, first, true}},
		"another check is refused": {map[string][]uint64{first: {hash("other")}, second: nil}, placement{order[:1], first, false}},
	} {
		a := Assignment{Servers: servers, Refused: map[string]Refusals{}}
		for server, hashes := range c.refused {
			a.Refused[server] = Refusals{hashes}
		}
		if got := a.place(key); !slices.Equal(got.runners, c.want.runners) || got.owner != c.want.owner || got.refused != c.want.refused {
			t.Errorf("%s: got %+v, want %+v", name, got, c.want)
		}
	}
}

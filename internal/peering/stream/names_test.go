package stream

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"lictor/internal/peering"
)

func TestDeltasOfNamesGiveTheSameList(t *testing.T) {
	for _, readsDeltas := range []bool{false, true} {
		log, r, deltas := newPeering(t), rand.New(rand.NewPCG(1, 121)), 0
		in, e := connect(t, log), &exporter{session: new(session)}
		e.readsDeltas.Store(readsDeltas)
		for range 100 {
			var names []string
			for i := range 20 {
				if r.IntN(8) > 0 {
					names = append(names, fmt.Sprintf("%c%d", "sssS"[r.IntN(4)], i))
				}
			}
			slices.Sort(names)
			e.pending = update{}
			e.queueNames(names)
			if e.feeds = map[string]*feed{}; e.pending.Names != nil {
				deltas++
			}
			if err := in.apply(t.Context(), &e.pending); err != nil {
				t.Fatal(err)
			}
			if got := peering.Find(log.DB().Read(), "id").StreamStatus.ImportedServices; !slices.Equal(got, names) {
				t.Fatalf("imported %v, want %v", got, names)
			}
		}
		if (deltas > 0) != readsDeltas {
			t.Errorf("%d deltas, although readsDeltas is %t", deltas, readsDeltas)
		}
	}
}

func TestInvalidDeltasOfNamesAreRefused(t *testing.T) {
	many := make([]string, maxServices)
	for i := range many {
		many[i] = fmt.Sprint(i)
	}
	for want, updates := range map[string][]*update{
		"without an earlier list": {{}, {Names: new(namesDelta)}},
		"invalid service name":    {fullSync(0, nil), {Names: &namesDelta{Add: []string{""}}}},
		"10000 services":          {fullSync(0, nil), {Names: &namesDelta{Add: many}}},
	} {
		in := connect(t, newPeering(t))
		if err := in.apply(t.Context(), updates[0]); err != nil {
			t.Fatal(err)
		}
		if err := in.apply(t.Context(), updates[1]); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("want %q, got %v", want, err)
		}
	}
}

package state_test

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"lictor/internal/state"
)

func TestLapseFiresWithoutEndingWait(t *testing.T) {
	for name, c := range map[string]struct {
		read  func(z *fixture, tx *state.Tx)
		lapse func(z *fixture)
	}{
		"a row":         {func(z *fixture, tx *state.Tx) { z.pets.Get(tx.Passive(), state.Key("tom")) }, func(z *fixture) { z.insert(&pet{Name: "tom", Age: 2}) }},
		"an absent row": {func(z *fixture, tx *state.Tx) { z.pets.Get(tx.Passive(), state.Key("zoe")) }, func(z *fixture) { z.insert(&pet{Name: "zoe"}) }},
		"the earliest time": {func(_ *fixture, tx *state.Tx) {
			for _, until := range []time.Time{time.Now().Add(time.Hour), time.Now().Add(time.Minute), {}, time.Now().Add(time.Hour)} {
				tx.ValidUntil(until)
			}
		}, func(*fixture) { time.Sleep(time.Minute) }},
	} {
		synctest.Test(t, func(t *testing.T) {
			z := newFixture(t)
			z.insert(&pet{Name: "rex"}, &pet{Name: "tom"})
			tx := z.db.Read()
			z.pets.Get(tx, state.Key("rex"))
			c.read(z, tx)
			w := tx.Watch()
			if w.Fired() {
				t.Errorf("%s: fired at once", name)
			}
			c.lapse(z)
			if !w.Fired() || !w.Lapsed() {
				t.Errorf("%s: fired %t, lapsed %t", name, w.Fired(), w.Lapsed())
			}
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			defer cancel()
			if w.Wait(ctx) == nil {
				t.Errorf("%s: the lapse ended a wait", name)
			}
			z.insert(&pet{Name: "rex", Age: 2})
			if err := w.Wait(t.Context()); err != nil {
				t.Errorf("%s: %v", name, err)
			}
		})
	}
}

package state_test

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"lictor/internal/state"
)

// Watchers miss no concurrent write, and their results never go backwards.
func TestConcurrentWatchersMissNoWrite(t *testing.T) {
	const names, last = 40, 300
	z := newFixture(t)
	name := func(i int) string { return fmt.Sprintf("pet-%d", i) }
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	var readers sync.WaitGroup
	// watchUntilLast runs a blocking query loop until it sees the last write.
	watchUntilLast := func(label string, age func(tx *state.Tx) int) {
		readers.Go(func() {
			for seen := -1; seen < last; {
				tx := z.db.Read()
				got := age(tx)
				if got < seen {
					t.Errorf("%s: %d after %d", label, got, seen)
					return
				}
				if seen = got; seen == last {
					return
				}
				if err := tx.Watch().Wait(ctx); err != nil {
					t.Errorf("%s: watch did not fire after %d: %v", label, seen, err)
					return
				}
			}
		})
	}
	for i := range 4 {
		watchUntilLast(name(i), func(tx *state.Tx) int {
			if p := z.pets.Get(tx, state.Key(name(i))); p != nil {
				return p.Age
			}
			return 0
		})
	}
	watchUntilLast("a kind", func(tx *state.Tx) int {
		oldest := 0
		for p := range z.pets.Prefix(tx, "kind", "dog") {
			oldest = max(oldest, p.Age)
		}
		return oldest
	})
	watchUntilLast("the table", func(tx *state.Tx) int {
		if tx.Changed("pets") > last {
			return last
		}
		return int(tx.Changed("pets"))
	})
	watchUntilLast("the log", func(tx *state.Tx) int { return int(min(tx.Changed("later"), last)) })
	for age := 1; age <= last; age++ {
		z.write(func(tx *state.Tx) {
			for i := range names {
				if (i+age)%5 == 0 && age < last && i >= 4 {
					z.pets.Delete(tx, &pet{Name: name(i)})
				} else {
					z.pets.Insert(tx, &pet{Name: name(i), Kind: "dog", Age: age, Friends: []string{name(i + age%2)}})
				}
			}
			if age > last/2 {
				tx.Touch("later")
			}
		})
		if age == last/3 {
			if err := z.db.Restore(strings.NewReader(string(z.snapshot()))); err != nil {
				t.Error(err)
			}
		}
	}
	readers.Wait()
}

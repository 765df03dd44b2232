package state

import (
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
)

func TestBackwardMatchesSortedKeys(t *testing.T) {
	table := NewTable("backward", func(r *indexRow) string { return r.Name })
	rng := rand.New(rand.NewPCG(1, 2))
	word := func(maxLength int) string {
		b := make([]byte, rng.IntN(maxLength+1))
		for i := range b {
			b[i] = "abc"[rng.IntN(3)]
		}
		return string(b)
	}
	for range 200 {
		db, err := Open(table)
		if err != nil {
			t.Fatal(err)
		}
		tx := db.Write(1)
		for range rng.IntN(30) {
			table.Insert(tx, &indexRow{Name: word(5) + "b"})
		}
		for range 30 {
			prefix, end := word(3), word(4)
			var last *indexRow
			var want []*indexRow
			for r := range table.All(tx) {
				if strings.HasPrefix(r.Name, prefix) {
					if last = r; r.Name < prefix+end {
						want = slices.Insert(want, 0, r)
					}
				}
			}
			if got := slices.Collect(table.Backward(tx, "id", prefix, end)); !slices.Equal(got, want) {
				t.Fatalf("Backward(%q, %q) = %v, want %v", prefix, end, got, want)
			}
			if got := table.LastOf(tx, "id", prefix); got != last {
				t.Fatalf("LastOf(%q) = %v, want %v", prefix, got, last)
			}
		}
		tx.Abort()
	}
}

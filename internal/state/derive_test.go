package state_test

import (
	"bytes"
	"maps"
	"math/rand/v2"
	"testing"

	"lictor/internal/state"
)

func TestDeriveRunsBeforeIndexesOnInsertAndRestore(t *testing.T) {
	open := func(kind string) (*state.DB, *state.Table[pet]) {
		table := state.NewTable("pets", func(p *pet) string { return p.Name },
			state.Index[pet]{Name: "kind", Unique: true, Keys: state.One(func(p *pet) string { return p.Kind })},
		).Derive(func(p *pet) { p.Kind = kind })
		db, err := state.Open(table)
		if err != nil {
			t.Fatal(err)
		}
		return db, table
	}
	db, table := open("inserted")
	tx := db.Write(1)
	table.Insert(tx, &pet{Name: "rex"})
	tx.Commit()
	if table.First(db.Read(), "kind", "inserted") == nil {
		t.Error("an inserted row is not indexed by its derived field")
	}
	var snapshot bytes.Buffer
	if _, err := db.Snapshot().WriteTo(&snapshot); err != nil {
		t.Fatal(err)
	}
	db, table = open("restored")
	if err := db.Restore(&snapshot); err != nil {
		t.Fatal(err)
	}
	if table.First(db.Read(), "kind", "restored") == nil {
		t.Error("a restored row is not indexed by its derived field")
	}
}

func TestDistinctCountsFollowEditsOfKeyLists(t *testing.T) {
	table := state.NewTable("pets", func(p *pet) string { return p.Name },
		state.Index[pet]{Name: "friend", Distinct: true, Keys: func(p *pet) []string { return p.Friends }})
	db, err := state.Open(table)
	if err != nil {
		t.Fatal(err)
	}
	r := rand.New(rand.NewPCG(1, 2))
	for index := range uint64(500) {
		row, want := &pet{Name: "rex"}, map[string]int{}
		for range r.IntN(6) {
			friend := string(rune('a' + r.IntN(3)))
			row.Friends = append(row.Friends, friend)
			want[friend]++
		}
		tx := db.Write(index + 1)
		table.Insert(tx, row)
		tx.Commit()
		if got := maps.Collect(table.Counts(db.Read(), "friend")); !maps.Equal(got, want) {
			t.Fatalf("after write %d of %q: counts are %v", index, row.Friends, got)
		}
	}
}

package state_test

import (
	"fmt"
	"slices"
	"testing"

	"lictor/internal/state"
)

func TestJournalAndDistinctIndex(t *testing.T) {
	table := state.NewTable("tracked", func(p *pet) string { return p.Name },
		state.Index[pet]{Name: "friend", Distinct: true, Keys: func(p *pet) []string { return p.Friends }}).Track("id")
	db, err := state.Open(table)
	if err != nil {
		t.Fatal(err)
	}
	write := func(pets ...*pet) *state.Tx {
		tx := db.Write(1)
		for _, p := range pets {
			table.Insert(tx, p)
		}
		tx.Commit()
		return db.Read()
	}
	expect := func(from, to *state.Tx, want string) {
		t.Helper()
		got := "incomplete"
		if keys, complete := table.Changes(to, "id", from.Version()); complete {
			got = fmt.Sprint(slices.Collect(keys), slices.Collect(table.Distinct(to, "friend", "")))
		}
		if got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
	start := db.Read()
	first := write(&pet{Name: "a", Friends: []string{"x", "y", "y"}}, &pet{Name: "b", Friends: []string{"x"}})
	aborted := db.Write(2)
	table.Delete(aborted, &pet{Name: "b"})
	aborted.Abort()
	second := write(&pet{Name: "a"})
	expect(start, first, "[a b] [x y]")
	expect(first, second, "[a] [x]")
	if _, complete := table.Changes(second, "friend", first.Version()); complete {
		t.Error("an untracked index claims to list its changes")
	}

	many := slices.Repeat([]*pet{{Name: "c"}}, 3000)
	for range 3 {
		write(many...)
	}
	recent := db.Read()
	expect(second, recent, "incomplete")
	expect(recent, write(&pet{Name: "d"}), "[d] [x]")
	expect(db.Read(), write(slices.Repeat(many, 3)...), "incomplete")
}

func TestChangesSurviveTrimmingOfTheJournal(t *testing.T) {
	table := state.NewTable("tracked", func(p *pet) string { return p.Name }).Track("id")
	db, err := state.Open(table)
	if err != nil {
		t.Fatal(err)
	}
	write := func(name string, count int) {
		tx := db.Write(1)
		for range count {
			table.Insert(tx, &pet{Name: name})
		}
		tx.Commit()
	}
	write("earlier", 8190) // almost fills the journal
	since := db.Read().Version()
	write("wanted", 1)
	keys, _ := table.Changes(db.Read(), "id", since)
	write("later", 10)
	if got := slices.Collect(keys); !slices.Equal(got, []string{"wanted"}) {
		t.Errorf("got %q", got)
	}
}

package state_test

import (
	"fmt"
	"testing"

	"lictor/internal/state"
	"lictor/internal/test/kit/liveheap"
)

func TestOpenTransactionDoesNotRetainReplacedRows(t *testing.T) {
	pets := newPetsByName()
	tx := open(t, pets).Write(1)
	defer tx.Abort()
	before := liveheap.Bytes()
	for i := range 50_000 {
		pets.Insert(tx, &pet{Name: "rex", Age: i})
	}
	if grown := liveheap.Bytes() - before; grown > 1<<20 {
		t.Errorf("rewriting one row retains %d KiB", grown>>10)
	}
}

func TestLargeTransactionFiresOnlyAffectedWatches(t *testing.T) {
	pets := newPetsByName()
	db := open(t, pets)
	const rows = 5000
	tx := db.Write(1)
	for i := range rows {
		pets.Insert(tx, &pet{Name: fmt.Sprint("gone/", i)})
	}
	pets.Insert(tx, &pet{Name: "gone"})
	pets.Insert(tx, &pet{Name: "kept/a"})
	tx.Commit()
	want := map[*state.Tx]bool{}
	for name, fires := range map[string]bool{"gone/0": true, "gone/999": true, "gone": false, "kept/a": false, "new": true} {
		row, prefix := db.Read(), db.Read()
		pets.Get(row, name)
		pets.Prefix(prefix, "id", name)
		want[row], want[prefix] = fires, fires || name == "gone"
	}
	tx = db.Write(2)
	for p := range pets.Prefix(tx, "id", "gone/") {
		pets.Delete(tx, p)
	}
	pets.Insert(tx, &pet{Name: "new"})
	tx.Commit()
	for read, fires := range want {
		if read.Watch().Fired() != fires {
			t.Errorf("a watch fired: %v, want %v", !fires, fires)
		}
	}
}

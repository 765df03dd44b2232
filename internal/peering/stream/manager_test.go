package stream

import (
	"context"
	"runtime"
	"testing"
	"testing/synctest"
	"weak"

	"lictor/internal/peering"
	"lictor/internal/state"
)

// The manager runs for a leader's whole term. A transaction that it held would keep the state of the term's start in memory.
func TestManagerDoesNotRetainDeletedRows(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		log := must(state.NewLocal(1, append(peering.Tables(), peering.MeshTables()...)...))
		tx := log.DB().Write(1)
		peering.Peerings.Insert(tx, &peering.Peering{ID: "id", Name: "far"})
		row := weak.Make(peering.Peerings.Get(tx, "far"))
		tx.Commit()
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		go (&Manager{Log: log}).Run(ctx)
		synctest.Wait()
		tx = log.DB().Write(2)
		peering.Peerings.Delete(tx, row.Value())
		tx.Commit()
		synctest.Wait()
		runtime.GC()
		if row.Value() != nil {
			t.Error("a deleted row is still in memory")
		}
	})
}

package state

import (
	"runtime"
	"testing"
	"testing/synctest"
	"time"
)

// forcedCollections returns the number of forced garbage collections once the conserver is idle. gctune.ConserveMemory forces one
// when it starts and one when it ends.
func forcedCollections() uint32 {
	synctest.Wait()
	var stats runtime.MemStats
	runtime.ReadMemStats(&stats)
	return stats.NumForcedGC
}

func TestOnlyLargeCommandsConserveMemory(t *testing.T) {
	for name, end := range map[string]func(*Tx){"commit": (*Tx).Commit, "abort": (*Tx).Abort} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				db, err := Open()
				if err != nil {
					t.Fatal(err)
				}
				start := forcedCollections()
				expect := func(when string, want uint32) {
					t.Helper()
					if got := forcedCollections() - start; got != want {
						t.Errorf("%s: %d forced collections, want %d", when, got, want)
					}
				}
				replaceLeaves := func(tx *Tx, n int) {
					l := new(leaf)
					for range n {
						tx.edit.replaceLeaf(l)
					}
				}

				tx := db.Write(1)
				replaceLeaves(tx, largeCommand-1)
				tx.Advance(2)
				replaceLeaves(tx, largeCommand-1)
				expect("after two commands below the threshold", 0)
				replaceLeaves(tx, 1)
				expect("at the threshold", 1)
				replaceLeaves(tx, largeCommand)
				time.Sleep(2 * releaseDelay)
				expect("while the transaction is open", 1)
				end(tx)
				expect("while earlier reads may hold the old rows", 1)
				time.Sleep(releaseDelay)
				expect("after the delay", 2)

				tx = db.Write(3)
				replaceLeaves(tx, 1)
				end(tx)
				time.Sleep(releaseDelay)
				expect("after a small transaction", 2)

				tx = db.Write(4)
				tx.Grows()
				replaceLeaves(tx, largeCommand)
				expect("in a command that adds rows", 2)
				tx.Advance(5)
				replaceLeaves(tx, largeCommand)
				expect("in the next command", 3)
				tx.Grows()
				time.Sleep(releaseDelay)
				expect("once that command adds rows", 4)
				end(tx)
			})
		})
	}
}

func TestHeapGrowsFasterOnlyDuringLargeGrowingCommands(t *testing.T) {
	db, err := Open()
	if err != nil {
		t.Fatal(err)
	}
	tx := db.Write(1)
	c, l := tx.edit.conserver, new(leaf)
	for i := 1; i <= growingCommand+1; i++ {
		tx.Grows() // as for each recorded revision
		tx.edit.replaceLeaf(l)
		if got, want := c.endGrowth != nil, i >= growingCommand; got != want {
			t.Fatalf("after %d leaves, faster growth is %v", i, got)
		}
	}
	ended, end := false, c.endGrowth
	c.endGrowth = func() {
		ended = true
		end()
	}
	tx.Commit()
	if !ended {
		t.Error("faster growth outlasts the transaction")
	}
}

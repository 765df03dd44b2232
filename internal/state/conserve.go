package state

import (
	"time"

	"lictor/internal/foundation/sys/gctune"
)

// largeCommand is how many nodes and leaves a command replaces before its transaction conserves memory. A recursive delete of about
// 100,000 keys reaches it.
const largeCommand = 1 << 18

// growingCommand is how many nodes and leaves a command that adds rows replaces before the heap may grow faster.
const growingCommand = 1 << 15

// releaseDelay is how long after a large transaction memory is returned to the OS. Reads that began before the commit still hold the
// old rows. A collection during those reads would free nothing, and would set the next heap goal from both versions.
const releaseDelay = time.Second

// A conserver limits garbage during a very large command. Readers need the old rows until the commit, so the heap holds both
// versions, and the collector would let it grow by up to half of that. Afterwards the old rows are returned to the OS.
type conserver struct {
	replaced  int           // by the current command
	growing   bool          // see Tx.Grows
	endGrowth func()        // nil unless the heap may grow faster
	finished  chan struct{} // nil unless conserving; closing it ends the goroutine that count has started
}

// count notes one replaced node or leaf. A nil *conserver does nothing.
func (c *conserver) count() {
	if c == nil || c.finished != nil {
		return
	}
	c.replaced++
	if c.growing && c.replaced >= growingCommand && c.endGrowth == nil {
		c.endGrowth = gctune.AllowGrowth()
	}
	if c.growing || c.replaced < largeCommand {
		return
	}
	finished := make(chan struct{})
	c.finished = finished
	go func() { // the command need not wait for a collection
		done := gctune.ConserveMemory()
		<-finished
		time.Sleep(releaseDelay)
		done()
	}()
}

// Grows notes that the current command adds more rows than it removes, so that it does not conserve memory, and the heap may grow
// faster. Most of its allocations stay in use, and frequent collections would only multiply its CPU time.
func (tx *Tx) Grows() {
	if c := tx.writing().conserver; c != nil && !c.growing {
		c.finish()
		c.growing = true
	}
}

// finish ends a transaction.
func (c *conserver) finish() {
	if c.finished != nil {
		close(c.finished)
	}
	if c.endGrowth != nil {
		c.endGrowth()
	}
	*c = conserver{}
}

package timeline

import (
	"time"

	"lictor/raftstore"
)

// clockRelease is the finalization from which log entries may set the time of events back.
const clockRelease = "0.4.0"

// maxClockSkew is how far the leader's clock can be behind the last event without making the time go back. It covers the usual
// difference between two leaders. Apply depends on it, so it must never change.
const maxClockSkew = 10 * time.Second

// followClock sets the time of the event that is about to be recorded with the sequence number Recorded.
//
// If the leader's clock is far behind the last event, either the clock or that event is wrong, and no server can tell which. So
// stored events keep their times, and readers and pruning allow for events that are not in the order of their times.
func (w *writer) followClock() {
	now := w.tx.Origin().Time
	switch {
	case now == 0: // the entry was in flight while the history was being enabled
	case now >= w.Time:
		w.Time = now
	case w.Time-now > int64(maxClockSkew) && raftstore.FinalizedFor(w.tx, clockRelease):
		w.Time, w.SteppedBack = now, w.Recorded
	}
}

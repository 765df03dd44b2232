package timeline

import (
	"context"
	"time"

	"lictor/internal/state"
)

// pruneBatch is the most events that one log entry removes.
const pruneBatch = 1000

// prune removes the events that are older than the stored MaxAge. It writes nothing if there are none.
func (s *Service) prune(ctx context.Context, now time.Time) error {
	tx := s.Log.DB().ReadUnwatched()
	for _, cmd := range planPruning(tx, now, ReadStatus(tx).Settings.MaxAge) {
		if _, err := s.Log.Apply(ctx, cmd); err != nil {
			return err
		}
	}
	return nil
}

// planPruning returns the commands that remove the expired events.
//
// An event that is dated in the future has expired once a later event has, because it happened before that one. An event
// that is dated in the past never expires for that reason: the later event may be from a clock that was behind.
func planPruning(tx *state.Tx, now time.Time, maxAge time.Duration) []*Prune {
	before := now.UnixNano() - int64(maxAge)
	steppedBack := ReadStatus(tx).SteppedBack
	lastOld := lastSeqBefore(tx, before, steppedBack)

	var commands []*Prune
	var batch *Prune              // covers consecutive events; nil after an event that must stay
	retained := map[string]bool{} // series with such an event: a series loses its events oldest first
	for r := range records.All(tx) {
		if r.Seq > lastOld {
			break
		}
		current := r.isCurrentStatus(tx)
		if current && r.Time < before {
			continue // Prune skips it too
		}
		due := r.Time < before || r.Time > now.UnixNano()
		if current || !due || retained[r.series()] {
			batch, retained[r.series()] = nil, true
			continue
		}
		if batch == nil || batch.Limit == pruneBatch {
			batch = &Prune{Before: before, From: r.Seq}
			commands = append(commands, batch)
		}
		batch.Limit++
		if steppedBack != 0 { // otherwise no event before lastOld is dated in the future
			batch.Before, batch.Through = max(batch.Before, r.Time+1), r.Seq
		}
	}
	return commands
}

// lastSeqBefore returns the sequence number of the last event that is older than before, or 0.
func lastSeqBefore(tx *state.Tx, before int64, steppedBack uint64) uint64 {
	var last uint64
	for r := range records.All(tx) {
		if r.Time < before {
			last = r.Seq
		} else if r.Seq >= steppedBack {
			break
		}
	}
	return last
}

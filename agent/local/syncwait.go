package local

import (
	"context"
	"slices"
	"time"
)

// syncWaitTimeout limits how long an API request waits for its change to reach the catalog.
const syncWaitTimeout = 2 * time.Second

// A syncProgress tells requests whether their changes have reached the catalog. mu guards its fields.
type syncProgress struct {
	*inventory
	round   *round             // current or next round
	failure error              // error of the last round
	stop    context.CancelFunc // stops anti-entropy; nil unless it is running
}

// waitForSync blocks until the given entries are synced, so that a client finds its registration in the catalog. It returns early
// if syncing is failing or stopped. It modifies pending.
func (s *syncProgress) waitForSync(ctx context.Context, pending []key) {
	var timeout <-chan time.Time
	for {
		s.mu.Lock()
		round := s.round
		pending = slices.DeleteFunc(pending, func(k key) bool { _, dirty := s.table.dirty[k]; return !dirty })
		if len(pending) == 0 || s.stop == nil || round.afterFailure {
			s.mu.Unlock()
			return
		}
		written := round.watch(pending[0])
		s.mu.Unlock()
		if timeout == nil {
			timeout = time.After(syncWaitTimeout)
		}
		select {
		case <-written:
		case <-timeout:
			return
		case <-round.done:
			if round.err != nil {
				return
			}
		case <-ctx.Done():
			return
		}
	}
}

// A round is one sync attempt, which lasts for as long as changes keep arriving. err is set before done is closed.
type round struct {
	afterFailure bool // the previous round failed, so this one is delayed
	done         chan struct{}
	err          error
	written      map[key]chan struct{} // see watch; guarded by inventory.mu
}

func newRound(afterFailure bool) *round {
	return &round{afterFailure: afterFailure, done: make(chan struct{}), written: map[key]chan struct{}{}}
}

// watch returns a channel that is closed when the servers accept or reject a write of a dirty entry.
func (r *round) watch(k key) <-chan struct{} {
	if r.written[k] == nil {
		r.written[k] = make(chan struct{})
	}
	return r.written[k]
}

// notify wakes the requests that wait for the entries of w.
func (r *round) notify(w *write) {
	for _, e := range w.entries {
		if c := r.written[e.key]; c != nil {
			close(c)
			delete(r.written, e.key)
		}
	}
}

// finish completes the current round and creates the next one.
func (s *syncProgress) finish(err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.round.err, s.failure = err, err
	close(s.round.done)
	s.round = newRound(err != nil)
}

// stopSync ends anti-entropy.
func (s *syncProgress) stopSync() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.stop != nil {
		s.stop()
		s.stop = nil
	}
}

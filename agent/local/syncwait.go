package local

import (
	"context"
	"maps"
	"slices"
	"time"
)

// syncWaitTimeout limits how long an API request waits for its change to reach the catalog.
const syncWaitTimeout = 2 * time.Second

// waitForSync blocks until the entries that are dirty now are synced, so that a client finds its registration in the catalog. It
// returns early if syncing is failing or stopped.
func (s *State) waitForSync(ctx context.Context) {
	s.mu.Lock()
	pending := slices.Collect(maps.Keys(s.table.dirty))
	s.mu.Unlock()
	if len(pending) == 0 {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, syncWaitTimeout)
	defer cancel()
	for {
		s.mu.Lock()
		round := s.syncer.round
		wait := slices.ContainsFunc(pending, func(k key) bool { _, dirty := s.table.dirty[k]; return dirty })
		wait = wait && s.stop != nil && !round.afterFailure
		s.mu.Unlock()
		if !wait {
			return
		}
		select {
		case <-round.done:
			if round.err != nil {
				return
			}
		case <-ctx.Done():
			return
		}
	}
}

// A round is one sync attempt. err is set before done is closed.
type round struct {
	afterFailure bool // the previous round failed, so this one is delayed
	done         chan struct{}
	err          error
}

// finish completes the current round and creates the next one.
func (s *syncer) finish(err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.round.err, s.failure = err, err
	close(s.round.done)
	s.round = &round{afterFailure: err != nil, done: make(chan struct{})}
}

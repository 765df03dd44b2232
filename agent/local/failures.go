package local

import (
	"cmp"
	"fmt"

	"lictor/internal/foundation/problem"
)

// SyncFailures counts the services and checks that anti-entropy sync has failed to write to the catalog, or to remove from
// it, so that the catalog's state of them may be wrong. An entry counts if the servers rejected it, or if it is waiting
// after a failed attempt, as without a leader. The error explains one of the failures and is nil if there are none.
func (s *syncProgress) SyncFailures() (count int, example error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	var first key
	for k, e := range s.table.entries() {
		cause := e.failure
		if _, dirty := s.table.dirty[k]; dirty && s.failure != nil {
			cause = s.failure
		}
		if cause == nil {
			continue
		}
		if count++; example == nil || k.id < first.id {
			first, example = k, cause
		}
	}
	if example == nil {
		return 0, nil
	}
	if first.kind == serviceKind {
		return count, fmt.Errorf("service %q: %w", first.id, example)
	}
	return count, fmt.Errorf("check %q: %w", first.id, example)
}

// syncFaults holds the failures that SyncFailures does not count.
type syncFaults struct {
	round   error // of a failed round, until a full sync succeeds
	node    error // why the servers rejected the node itself
	entries bool  // SyncFailures may have a result; spares other rounds its scan
}

func (f *syncFaults) noteWrite(w *write, err error) {
	f.entries = f.entries || err != nil
	if w.node && (err == nil || isPolicyDenial(err)) { // discovery works without an agent token, and problem.CoordinatesDenied names it
		f.node = nil
	} else if w.node && len(w.entries) == 0 {
		f.node = fmt.Errorf("node registration with the agent token: %w", err)
	}
}

// reportRound reports the problems that remain after a sync round.
func (s *syncer) reportRound(full bool, err error) {
	if isUnavailable(err) {
		s.Problems.Report(problem.SyncDelayed, "", err)
		return
	}
	s.Problems.Forget(problem.SyncDelayed)
	s.mu.Lock()
	if full || err != nil {
		s.faults.round = err
	}
	faults := s.faults
	s.mu.Unlock()
	var example error
	if faults.entries || err != nil {
		_, example = s.progress.SyncFailures()
		s.mu.Lock()
		s.faults.entries = example != nil
		s.mu.Unlock()
	}
	s.Problems.Report(problem.SyncFailed, "", cmp.Or(example, faults.node, faults.round))
}

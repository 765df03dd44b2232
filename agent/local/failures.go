package local

import "fmt"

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

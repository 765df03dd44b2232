package local

import (
	"fmt"

	"lictor/internal/quota"
)

// isQuotaRefusal reports whether a quota refused a request. Such a write is retried like one that ACLs denied, so that it does not
// delay the writes of other tokens.
func isQuotaRefusal(err error) bool { return quota.IsSizeRefusal(err) || quota.IsTokenRefusal(err) }

// quotaRefusal returns an error if a service quota has refused the last sync of one of the services.
func (s *State) quotaRefusal(ids []string) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, id := range ids {
		k := key{serviceKind, id}
		if _, dirty := s.table.dirty[k]; dirty {
			continue
		}
		if e := s.table.entryOf(k); e != nil && quota.IsSizeRefusal(e.failure) {
			return fmt.Errorf("%w; service %q stays registered with this agent and enters the catalog once there is room", e.failure, id)
		}
	}
	return nil
}

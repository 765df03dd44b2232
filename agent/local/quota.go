package local

import (
	"fmt"

	"lictor/internal/quota"
	"lictor/internal/rpc"
)

// isQuotaRefusal reports whether a quota refused a request. Such a write is retried like one that ACLs denied, so that it does not
// delay the writes of other tokens.
func isQuotaRefusal(err error) bool { return quota.IsSizeRefusal(err) || quota.IsTokenRefusal(err) }

// syncRefusal returns an error if the last sync of one of the services was refused by a service quota, or by servers that lack a
// feature that it uses.
func (s *syncProgress) syncRefusal(ids []string) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, id := range ids {
		k := key{serviceKind, id}
		if _, dirty := s.table.dirty[k]; dirty {
			continue
		}
		switch e := s.table.entryOf(k); {
		case e == nil:
		case quota.IsSizeRefusal(e.failure):
			return fmt.Errorf("%w; service %q stays registered with this agent and enters the catalog once there is room", e.failure, id)
		case rpc.CodeOf(e.failure) == rpc.NotImplemented:
			return fmt.Errorf("%w; service %q stays registered with this agent, but is not in the catalog", e.failure, id)
		}
	}
	return nil
}

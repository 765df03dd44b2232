package local

import (
	"cmp"
	"slices"
	"strings"

	"lictor/catalog"
)

// A RegistrationToken is a token with which anti-entropy syncs an instance, or one of its checks.
type RegistrationToken struct {
	Service, ServiceID string
	CheckID            string // "" for the instance's own token
	Secret             string
}

// RegistrationTokens returns the distinct tokens of each instance of a service, and of each of its sidecar proxies. It omits the
// entries that SyncFailures counts as rejected, and maintenance checks, which are synced with other tokens if theirs is gone.
func (s *inventory) RegistrationTokens(name string) []RegistrationToken {
	tokens := s.Tokens()
	s.mu.Lock()
	defer s.mu.Unlock()
	var all []RegistrationToken
	for id, e := range s.table.services {
		if e.deleted || e.failure != nil || (e.row.Service != name && e.row.Proxy.DestinationServiceName != name) {
			continue
		}
		own := cmp.Or(tokens.forEntry(&e.entry), tokens.Default)
		all = append(all, RegistrationToken{Service: e.row.Service, ServiceID: id, Secret: own})
		for checkID, c := range e.checks {
			secret := cmp.Or(s.table.checkToken(c, tokens), tokens.Default)
			if secret != own && !c.deleted && c.failure == nil && !strings.HasPrefix(checkID, catalog.ServiceMaintenancePrefix) {
				all = append(all, RegistrationToken{Service: e.row.Service, ServiceID: id, CheckID: checkID, Secret: secret})
			}
		}
	}
	slices.SortFunc(all, func(a, b RegistrationToken) int {
		return cmp.Or(cmp.Compare(a.ServiceID, b.ServiceID), cmp.Compare(a.CheckID, b.CheckID))
	})
	return all
}

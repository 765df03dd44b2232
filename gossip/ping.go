package gossip

import (
	"maps"
	"slices"

	"github.com/hashicorp/serf/serf"
)

// pingMembers asks all live members for an acknowledgement. The returned function ends the query and names the members
// that have not sent one. It runs alongside keyring operations, for which serf only counts the responses.
func pingMembers(s *serf.Serf, opts KeyOptions) (unresponsive func() []string) {
	pending := map[string]bool{}
	for _, m := range s.Members() {
		if m.Status == serf.StatusAlive {
			pending[m.Name] = true
		}
	}
	query, err := s.Query(serf.InternalQueryPrefix+"ping", nil, &serf.QueryParam{RequestAck: true, RelayFactor: opts.RelayFactor})
	if err != nil {
		return func() []string { return nil } // the keyring operation still reports its counts
	}
	return func() []string {
		query.Close()
		for name := range query.AckCh() {
			delete(pending, name)
		}
		return slices.Sorted(maps.Keys(pending))
	}
}

package gossip

import (
	"time"

	"github.com/hashicorp/serf/serf"
)

// syncQuery names the serf query behind RequestSync. Other members only relay it, whichever product they run.
const syncQuery = "lictor:sync"

// RequestSync asks the named members, or all if none is named, to run anti-entropy now. It does not wait, and the request may be lost.
func (p *Pool) RequestSync(members ...string) error {
	s, err := p.running()
	if err != nil {
		return err
	}
	query, err := s.Query(syncQuery, nil, &serf.QueryParam{FilterNodes: members, Timeout: time.Second})
	if err == nil {
		query.Close() // there is no response
	}
	return err
}

// SyncRequests signals that RequestSync addressed this member. Requests that arrive together give one signal.
func (p *Pool) SyncRequests() <-chan struct{} { return p.syncs }

func (p *eventPump) handleQuery(q *serf.Query) {
	if q.Name != syncQuery {
		return
	}
	select {
	case p.syncs <- struct{}{}:
	default:
	}
}

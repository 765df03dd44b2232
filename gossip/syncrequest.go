package gossip

import (
	"context"
	"errors"
	"time"

	"github.com/hashicorp/serf/serf"

	"lictor/internal/foundation/retry"
)

// syncQuery names the serf query behind RequestSync. Other members only relay it, whichever product they run.
const syncQuery = "lictor:sync"

// syncRequestWait limits how long a keyring operation or a tag update delays the caller of RequestSync.
const syncRequestWait = time.Second

// RequestSync asks the named members, or all if none is named, to run anti-entropy now. It does not wait for them, and the request may be lost.
func (p *Pool) RequestSync(members ...string) error {
	send := func(s *serf.Serf) error {
		query, err := s.Query(syncQuery, nil, &serf.QueryParam{FilterNodes: members, Timeout: time.Second})
		if err == nil {
			query.Close() // there is no response
		}
		return err
	}
	ctx, cancel := context.WithTimeout(context.Background(), syncRequestWait)
	defer cancel()
	err := p.await(ctx, func() error { return p.withQueryLock(context.Background(), send) })
	if errors.Is(err, context.DeadlineExceeded) {
		return nil // the request is sent once the lock is free
	}
	return err
}

// SyncRequests signals that RequestSync addressed this member. Requests that arrive together give one signal.
func (p *Pool) SyncRequests() <-chan struct{} { return p.syncs }

func (p *eventPump) handleQuery(q *serf.Query) {
	if q.Name != syncQuery {
		return
	}
	retry.Wake(p.syncs)
}

package federation

import (
	"context"
	"time"

	"lictor/agent/router"
	"lictor/catalog/coordinate"
	"lictor/internal/rpc"
)

// relaySearch is one search for a relay, shared by concurrent callers.
type relaySearch struct {
	done  chan struct{} // closed when the fields below are set
	relay *remoteDC     // nil if none was found
	at    time.Time
}

// How long the result of a relay search is cached.
const (
	relayTTL   = 10 * time.Second
	noRelayTTL = time.Second
)

// reusable reports whether the result of a finished search still holds.
func (s *relaySearch) reusable() bool {
	age := time.Since(s.at)
	if s.relay == nil {
		return age < noRelayTTL
	}
	return age < relayTTL && !s.relay.circuitOpen.Load()
}

// maxRelays limits a search to the local datacenter and three others.
const maxRelays = 4

// findRelay returns the cached or running search, or starts one. It does not block.
func (r *remoteDC) findRelay() *relaySearch {
	r.mu.Lock()
	defer r.mu.Unlock()
	if s := r.relay; s != nil {
		select {
		case <-s.done:
			if s.reusable() {
				return s
			}
		default:
			return s
		}
	}
	s := &relaySearch{done: make(chan struct{})}
	r.relay = s
	go func() {
		s.relay = r.searchRelay()
		s.at = time.Now()
		close(s.done)
	}()
	return s
}

// wait returns the relay, or nil if there is none or ctx is done.
func (s *relaySearch) wait(ctx context.Context) *remoteDC {
	select {
	case <-s.done:
		return s.relay
	case <-ctx.Done():
		return nil
	}
}

// dropRelay evicts a relay that has lost its route.
func (r *remoteDC) dropRelay(relay *remoteDC) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if s := r.relay; s != nil {
		select {
		case <-s.done:
			if s.relay == relay {
				r.relay = nil
			}
		default:
		}
	}
}

// searchRelay returns the first candidate that can reach this datacenter.
func (r *remoteDC) searchRelay() *remoteDC {
	ctx, cancel := context.WithTimeout(r.fed.cfg.Context, router.ProbeTimeout+router.SuspectAfter)
	defer cancel()
	relays := r.fed.relayCandidates(r)
	found := make(chan *remoteDC, len(relays))
	for _, relay := range relays {
		go func() {
			_, err := relay.call(ctx, rpc.Header{Datacenter: r.name, Hops: hopRelay}, coordinate.NamesMethod.Name, nil, rpc.Traits{Idempotent: true})
			if rpc.CodeOf(err) == rpc.NoDatacenter || ctx.Err() != nil {
				relay = nil
			}
			found <- relay
		}()
	}
	for range relays {
		if relay := <-found; relay != nil {
			return relay
		}
	}
	return nil
}

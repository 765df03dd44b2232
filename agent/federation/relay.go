package federation

import (
	"context"
	"time"

	"lictor/agent/router"
	"lictor/catalog/coordinate"
	"lictor/internal/rpc"
)

// relaySearch is one for a way to a datacenter through another one, shared by all who want to know.
type relaySearch struct {
	done chan struct{} // closed when what follows is set
	hub  *remoteDC     // nil: there is none
	at   time.Time
}

// How long a way round is gone before it is looked for anew, and how long it is known that there is none.
const (
	relayTTL   = 10 * time.Second
	noRelayTTL = time.Second
)

// maxRelays bounds how many datacenters are asked for a way: the own one and three others.
const maxRelays = 4

// findRelay looks for a way round, unless that is known. It does not wait.
func (r *remoteDC) findRelay() *relaySearch {
	r.mu.Lock()
	defer r.mu.Unlock()
	if s := r.relay; s != nil {
		select {
		case <-s.done:
			if s.hub != nil && time.Since(s.at) < relayTTL && !s.hub.circuitOpen.Load() || s.hub == nil && time.Since(s.at) < noRelayTTL {
				return s
			}
		default:
			return s
		}
	}
	s := &relaySearch{done: make(chan struct{})}
	r.relay = s
	go func() {
		s.hub = r.searchRelay()
		s.at = time.Now()
		close(s.done)
	}()
	return s
}

// wait blocks for the outcome of a search; nil is that there is no way, or the end of ctx.
func (s *relaySearch) wait(ctx context.Context) *remoteDC {
	select {
	case <-s.done:
		return s.hub
	case <-ctx.Done():
		return nil
	}
}

// dropRelay forgets a way that is none any more.
func (r *remoteDC) dropRelay(hub *remoteDC) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if s := r.relay; s != nil {
		select {
		case <-s.done:
			if s.hub == hub {
				r.relay = nil
			}
		default:
		}
	}
}

// searchRelay asks the neighbours and the nearest other datacenters whether they reach this one, and returns the first that does.
func (r *remoteDC) searchRelay() *remoteDC {
	ctx, cancel := context.WithTimeout(r.fed.Ctx, router.ProbeTimeout+router.SuspectAfter)
	defer cancel()
	hubs := r.fed.relayCandidates(r)
	found := make(chan *remoteDC, len(hubs))
	for _, hub := range hubs {
		go func() {
			_, err := hub.call(ctx, rpc.Header{Datacenter: r.name, Hops: hopRelay}, coordinate.NamesMethod.Name, nil, rpc.Traits{Repeatable: true})
			if rpc.CodeOf(err) == rpc.NoDatacenter || ctx.Err() != nil {
				hub = nil
			}
			found <- hub
		}()
	}
	for range hubs {
		if hub := <-found; hub != nil {
			return hub
		}
	}
	return nil
}

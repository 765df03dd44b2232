package simulation

import (
	"context"
	"net/http"
	"slices"
	"sync"
	"time"

	"lictor/internal/foundation/reason"
)

// turnBound is the time in which the next server gets its turn, once all voters run. It includes one election.
const turnBound = propagationBound

// restartAllServers runs "lictor restart" on all servers of a datacenter at once. In half of the rounds, a follower is dead or cut off
// at first, and the others must wait for it. The datacenter has no outage, so the bounds of the other guarantees hold at client agents.
func (s *simulation) restartAllServers(n *node) {
	waiting := s.servers(n.dc)
	leader := s.leader(n.dc)
	var broken *node
	if leader != nil && leader != n && s.rng.IntN(2) == 0 {
		broken, waiting = n, slices.DeleteFunc(waiting, func(other *node) bool { return other == n })
		s.breakFollower(broken)
	}
	for _, server := range s.servers(n.dc) {
		s.outages.begin(server.Name)
	}
	accepted, stop := s.requestRestarts(waiting)
	defer stop()
	if broken != nil {
		s.requireNoTurn(accepted, between(s.rng, 2*time.Second, 12*time.Second), broken)
		s.Net.Rejoin(broken.Addr)
		broken.start()
	}
	for range waiting {
		select {
		case next := <-accepted:
			s.restartInPlace(next, accepted)
		case <-time.After(turnBound):
			s.require(votersTakeTurns, false, "no server of %s got a turn within %s", n.dc, turnBound)
			return
		}
		if s.Failed() {
			return
		}
	}
}

func (s *simulation) breakFollower(n *node) {
	if s.rng.IntN(2) == 0 {
		s.history.note("  %s is dead at first", n.Name)
		n.stop(n.Crash)
	} else {
		s.history.note("  %s is cut off at first", n.Name)
		s.Net.Isolate(n.Addr)
	}
}

// requestRestarts repeats a request on each server until it is accepted, as the command does. stop ends the requests.
func (s *simulation) requestRestarts(servers []*node) (accepted <-chan *node, stop func()) {
	ctx, cancel := context.WithCancel(context.Background())
	turns := make(chan *node, len(servers))
	var commands sync.WaitGroup
	for _, n := range servers {
		n.NewRelease.Store(true)
		p := n.process.Load()
		commands.Go(func() {
			for ctx.Err() == nil {
				r := p.requestContext(ctx, "PUT", "/v1/agent/restart", "")
				if r.ok() {
					turns <- n
					return
				}
				if r.status == http.StatusConflict {
					kind, _ := reason.FromResponse(r.header, r.body)
					s.require(votersTakeTurns, kind == reason.QuorumAtRisk, "%s refused to restart: %v", n.Name, r.err())
				}
				time.Sleep(100 * time.Millisecond)
			}
		})
	}
	return turns, func() {
		cancel()
		commands.Wait()
		for _, n := range servers {
			n.NewRelease.Store(false)
		}
	}
}

// restartInPlace replaces an agent that has its turn. Both its stop and its start take a while.
func (s *simulation) restartInPlace(n *node, accepted <-chan *node) {
	s.history.note("  %s restarts", n.Name)
	s.requireNoTurn(accepted, between(s.rng, 0, time.Second), n)
	n.stop(n.Shutdown)
	s.requireNoTurn(accepted, between(s.rng, 0, 8*time.Second), n)
	n.start()
}

// requireNoTurn waits, and checks that no server accepts a restart meanwhile.
func (s *simulation) requireNoTurn(accepted <-chan *node, length time.Duration, absent *node) {
	select {
	case n := <-accepted:
		s.require(votersTakeTurns, false, "%s accepted a restart while %s was not ready", n.Name, absent.Name)
	case <-time.After(length):
		s.require(votersTakeTurns, true, "")
	}
}

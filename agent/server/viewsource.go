package server

import (
	"context"
	"slices"
	"time"

	"lictor/agent/router"
	"lictor/internal/rpc"
	"lictor/internal/state"
	"lictor/internal/view"
	"lictor/raftstore"
)

// forwardTimeout limits a stalled server's search for another server that serves a read. It then uses its own state.
const forwardTimeout = 2 * time.Second

// A viewSource adds to the Source of the other datacenters the fetches that a stalled server forwards within its own.
type viewSource struct {
	view.Source
	replica *replica
}

// Fetch implements view.Source. In this datacenter it tries each other server once, the leader first. Without a leader no server
// has newer data, so it fails at once.
func (vs viewSource) Fetch(ctx context.Context, q *view.Request) (*view.Response, error) {
	p := vs.replica
	if p.route.IsRemote(q.Header) {
		return vs.Source.Fetch(ctx, q)
	}
	if p.Decide(raftstore.UseForwarding) != raftstore.Forward {
		return nil, state.ErrStalled
	}
	args, err := q.MarshalMsg(nil)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, forwardTimeout)
	defer cancel()
	h := q.Header
	h.Direct = true // the other server must not wait for an election
	for _, t := range p.otherServers() {
		reply, err := p.route.Pool.Call(ctx, t, h, router.FetchMethod, args)
		if err == nil {
			response := new(view.Response)
			return response, rpc.Decode(reply, response)
		}
		if !p.route.ShouldRetry(err, t, true) {
			return nil, err
		}
	}
	return nil, state.ErrStalled
}

// otherServers returns the other servers of this datacenter, starting with the one that sends heartbeats. A hung disk keeps Raft
// from learning of a new leader.
func (p *replica) otherServers() []rpc.Target {
	others := slices.DeleteFunc(slices.Clone(p.route.Servers.All()), func(t rpc.Target) bool { return t.ID == p.ID })
	leader := p.HeardLeader()
	if i := slices.IndexFunc(others, func(t rpc.Target) bool { return t.ID == leader }); i > 0 {
		others[0], others[i] = others[i], others[0]
	}
	return others
}

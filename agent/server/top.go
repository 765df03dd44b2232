package server

import (
	"cmp"
	"context"

	"lictor/gossip"
	"lictor/internal/rpc"
	"lictor/internal/top"
	"lictor/internal/view"
)

// topPeers returns the other servers in the Raft configuration, even if they have failed, and those that have yet to join it.
func (s *Server) topPeers() (peers []top.Peer) {
	targets := map[string]rpc.Target{}
	members, _, _ := s.Raft.Servers() // gossip alone must do if this fails
	for _, m := range members {
		targets[m.ID] = rpc.Target{ID: m.ID, Address: m.Address}
	}
	for _, t := range s.Router.Servers.All() {
		targets[t.ID] = t
	}
	delete(targets, s.NodeID)
	for id, t := range targets {
		call := func(ctx context.Context, token string, q *top.Query) (report top.Report, err error) {
			body, err := rpc.Append(nil, q)
			if err == nil {
				body, err = s.Router.Pool.Call(ctx, t, rpc.Header{Token: token, Direct: true}, top.Method.Name, body)
			}
			if err == nil {
				err = rpc.Decode(body, &report)
			}
			return report, err
		}
		peers = append(peers, top.Peer{Name: cmp.Or(s.services.raft.NameOf(id), id), Call: call})
	}
	return peers
}

// nodeNames returns the names of the live LAN and WAN members by address. An address that several members share has no name.
func (s *Server) nodeNames() map[string]string {
	members := s.LAN.Members()
	if s.WAN != nil {
		for _, m := range s.WAN.Members() {
			if m.Meta.Datacenter != s.Settings.Node.Datacenter {
				members = append(members, m)
			}
		}
	}
	names := make(map[string]string, len(members))
	for _, m := range members {
		if m.Status != gossip.StatusAlive {
			continue
		}
		address := m.Addr.Unmap().String()
		if _, shared := names[address]; shared {
			m.Name = ""
		}
		names[address] = m.Name
	}
	return names
}

// describe names a request for lictor top. The API layer that has received a request of this process has started its trace, and a
// request from another agent is counted by the handler.
func (s *Server) describe(ctx context.Context, r *request) {
	if r.peer == nil {
		if t := top.TraceOf(ctx); t != nil && r.traits.Class != rpc.ClassReplication {
			t.Describe(r.traits.Name, r.Token, !r.traits.ReadOnly, top.SubjectOf(r.args))
		}
		return
	}
	if !countsInTop(r) {
		return
	}
	d := &r.description
	*d = top.Request{Token: r.Token, Source: r.Source, Agent: cmp.Or(r.peer.ClientName, r.peer.Address), Operation: r.traits.Name, Write: !r.traits.ReadOnly}
	if r.kind == kindQuery {
		d.Operation = top.Unknown
	}
	switch {
	case r.peer.Unauthenticated: // its arguments are not worth decoding
	case r.kind == kindQuery:
		s.describeQuery(r)
	case r.types.HasSubject:
		args, _ := r.arguments() // malformed arguments have no subject
		d.Subject = top.SubjectOf(args)
	}
}

func (s *Server) describeQuery(r *request) {
	q := new(view.Request)
	if rpc.Decode(r.encoded, q) != nil {
		return
	}
	r.query = q
	traits, types := s.Views.Traits(q.Query)
	if traits == nil {
		return
	}
	r.description.Operation = traits.Name
	if types.HasSubject {
		args, _ := types.DecodeArgs(q.Args) // malformed arguments have no subject
		r.description.Subject = top.SubjectOf(args)
	}
}

// countsInTop is false for the servers' own traffic, and for a request that another server or the Consul adapter counts.
func countsInTop(r *request) bool {
	switch {
	case r.kind == kindConsul || r.watchesLeader():
		return false
	case r.kind == kindQuery || !r.peer.Server || r.peer.ClientName != "":
		return true
	}
	probe := r.traits.Class == rpc.ClassCluster && r.Hops > 0 // from another datacenter
	return !probe && r.traits.Class != rpc.ClassReplication && !r.betweenServers()
}

// countCall counts a finished call from another agent.
func (s *Server) countCall(r *request, size int) {
	if r.description.Operation != "" {
		s.Meter.Count(&r.description, size)
	}
}

// startTrace returns the trace of a stream or transfer from another agent, or nil if it is not counted.
func (s *Server) startTrace(ctx context.Context, r *request) *top.Trace {
	d := &r.description
	if d.Operation == "" {
		return nil
	}
	t := s.Meter.Start(ctx, d.Source, d.Agent)
	t.Describe(d.Operation, d.Token, d.Write, d.Subject)
	t.AddBytes(len(r.encoded))
	return t
}

func countingSend(t *top.Trace, send func([]byte) error) func([]byte) error {
	return func(message []byte) error {
		t.AddBytes(len(message))
		return send(message)
	}
}

package server

import (
	"cmp"
	"context"

	"lictor/internal/foundation/fairqueue"
	"lictor/internal/rpc"
	"lictor/internal/top"
	"lictor/internal/view"
)

// queues may be called before s.Views is set.
func (s *Server) queues() top.Queues {
	return top.Queues{Work: func() []fairqueue.Backlog { return s.Views.Queue.Backlogs() }, Writes: s.Raft.WriteBacklogs}
}

// describe names a request for lictor top. The API layer that has received a request of this process has started its trace, and a
// request from another agent is counted by the handler.
func (r *request) describe(ctx context.Context, views *view.Views) {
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
		r.describeQuery(views)
	case r.types.HasSubject:
		args, _ := r.arguments() // malformed arguments have no subject
		d.Subject = top.SubjectOf(args)
	}
}

func (r *request) describeQuery(views *view.Views) {
	q := new(view.Request)
	if rpc.Decode(r.encoded, q) != nil {
		return
	}
	r.query = q
	traits, types := views.Traits(q.Query)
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
func (r *request) countCall(meter *top.Meter, size int) {
	if r.description.Operation != "" {
		meter.Count(&r.description, size)
	}
}

// startTrace returns the trace of a stream or transfer from another agent, or nil if it is not counted.
func (r *request) startTrace(ctx context.Context, meter *top.Meter) *top.Trace {
	d := &r.description
	if d.Operation == "" {
		return nil
	}
	t := meter.Start(ctx, d.Source, d.Agent)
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

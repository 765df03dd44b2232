package server

import (
	"context"

	"lictor/internal/acl"
	"lictor/internal/rpc"
)

// Call implements rpc.Caller. It executes the RPC locally if this server can, and otherwise forwards it.
func (s *Server) Call(ctx context.Context, h rpc.Header, method string, args, reply any) error {
	e, err := s.Registry.Find(method)
	if err != nil {
		return err
	}
	r := request{Header: withSource(ctx, h), endpoint: e, traits: &e.Traits, args: args, reply: reply}
	if err := s.receive(ctx, &r); err != nil {
		return err
	}
	encoded, err := s.route(ctx, &r)
	if err != nil || encoded == nil {
		return err
	}
	return rpc.Decode(encoded, reply)
}

// withSource completes the header of a request from a Consul agent, whose address is in ctx.
func withSource(ctx context.Context, h rpc.Header) rpc.Header {
	if h.Source == "" {
		h.Source = rpc.SourceOf(ctx)
	}
	return h
}

// execute runs a method on this server. Its results are those of route.
func (s *Server) execute(ctx context.Context, r *request) ([]byte, error) {
	if r.peer == nil {
		start := s.count.start()
		err := s.run(ctx, r, func(az acl.Authorizer) error {
			return r.endpoint.Run(attributed(ctx, s, az, r.Header), az, r.args, r.reply)
		})
		s.count.observeCall(r.traits, "internal", start, err)
		return nil, err
	}
	reply := r.types.NewReply()
	err := s.run(ctx, r, func(az acl.Authorizer) error {
		args, err := r.arguments()
		if err != nil {
			return err
		}
		r.args = nil // the handler may change them, so a retry decodes them again
		return r.endpoint.Run(attributed(ctx, s, az, r.Header), az, args, reply)
	})
	if err != nil {
		return nil, err
	}
	return s.encodeReply(ctx, r, reply)
}

// forwardToLeader runs a method on the leader, which may become this server, with retries. Its results are those of route.
func (s *Server) forwardToLeader(ctx context.Context, r request) (reply []byte, err error) {
	err = s.Router.Do(ctx, s.leader, r.traits.Idempotent, func(ctx context.Context, t rpc.Target) (err error) {
		if t.ID == s.NodeID {
			reply, err = s.execute(ctx, &r)
			return err
		}
		args, err := r.encodedArguments()
		if err != nil {
			return err
		}
		h := r.Header
		h.Direct = true
		reply, err = s.Router.Pool.Call(ctx, t, h, r.traits.Name, args)
		return err
	})
	return reply, s.replica.explainNoLeader(ctx, err)
}

// leader returns the Raft leader, preferring its gossip address.
func (s *Server) leader() (rpc.Target, bool) {
	address, id := s.Raft.Leader()
	if id == "" {
		return rpc.Target{}, false
	}
	if t, ok := s.Router.Servers.Find(id); ok {
		return t, true
	}
	return rpc.Target{ID: id, Address: address}, true
}

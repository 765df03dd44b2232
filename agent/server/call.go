package server

import (
	"context"
	"encoding/json"
	"io"

	"lictor/agent/router"
	"lictor/gossip"
	"lictor/internal/acl"
	"lictor/internal/rpc"
	"lictor/internal/state"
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
			return r.endpoint.Run(s.attributed(ctx, az, r.Header), az, r.args, r.reply)
		})
		s.observeCall(r.traits, "internal", start, err)
		return nil, err
	}
	reply := r.types.NewReply()
	err := s.run(ctx, r, func(az acl.Authorizer) error {
		args, err := r.arguments()
		if err != nil {
			return err
		}
		r.args = nil // the handler may change them, so a retry decodes them again
		return r.endpoint.Run(s.attributed(ctx, az, r.Header), az, args, reply)
	})
	if err != nil {
		return nil, err
	}
	return rpc.Append(nil, reply)
}

// forwardToLeader runs a method on the leader, which may become this server, with retries. Its results are those of route.
func (s *Server) forwardToLeader(ctx context.Context, r request) (reply []byte, err error) {
	err = s.toLeader(ctx, r.traits.Idempotent, func(ctx context.Context, t rpc.Target) (err error) {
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
	return reply, err
}

// toLeader runs try against the leader, which may be this server, with retries.
func (s *Server) toLeader(ctx context.Context, idempotent bool, try router.Attempt) error {
	return s.explainNoLeader(ctx, s.Router.Do(ctx, s.leader, idempotent, try))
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

// Save implements httpapi.Snapshots.
func (s *Server) Save(ctx context.Context, h rpc.Header, opts state.ReadOptions, w io.Writer, before func(uint64, state.ReadMeta)) error {
	r := request{Header: h, kind: kindTransfer, traits: &saveTraits}
	if err := s.receive(ctx, &r); err != nil {
		return err
	}
	if s.Router.IsRemote(h) {
		return s.Federation.SaveSnapshot(ctx, h, opts, w, before)
	}
	return s.run(ctx, &r, func(az acl.Authorizer) error { return s.services.raft.Save(ctx, az, opts, w, before) })
}

// Restore implements httpapi.Snapshots.
func (s *Server) Restore(ctx context.Context, h rpc.Header, r io.Reader, report io.Writer) error {
	if err := s.receive(ctx, &request{Header: h, kind: kindTransfer, traits: &restoreTraits}); err != nil {
		return err
	}
	h = withSource(ctx, h)
	if s.Router.IsRemote(h) {
		return s.Federation.RestoreSnapshot(ctx, h, r, report)
	}
	if t, ok := s.leader(); !s.Raft.IsLeader() && !h.Direct && ok && t.ID != s.NodeID {
		h.Direct = true
		return s.Router.RestoreSnapshot(ctx, s.leader, h, r, report)
	}
	az, err := s.gate.ungated(ctx, h.Token)
	if err != nil {
		return err
	}
	before := s.services.destructive.sizeFor(az)
	imported, err := s.services.raft.Restore(ctx, az, r)
	if err != nil {
		return err
	}
	s.services.destructive.recordRestore(az, h.Source, before)
	s.syncHealthHistory(ctx)
	s.HandleLANEvent(gossip.Event{Type: gossip.EventsLost})
	s.TriggerSync()
	if err := s.LAN.RequestSync(); err != nil { // the restored catalog may differ from every agent's state
		s.Log.Warn("failed to ask the agents to sync after a restore", "error", err)
	}
	if imported == nil {
		return nil
	}
	s.Log.Warn("restored a Consul snapshot", "index", imported.Index, "imported", imported.TakenOver, "not_supported", imported.NotSupported)
	for _, warning := range imported.Warnings {
		s.Log.Warn("Consul snapshot record was not imported as saved", "detail", warning)
	}
	return json.NewEncoder(report).Encode(imported)
}

package server

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"time"

	"lictor/agent/router"
	"lictor/gossip"
	"lictor/internal/acl"
	"lictor/internal/rpc"
	"lictor/internal/state"
	"lictor/raftstore"
)

// Call implements rpc.Caller. It executes the RPC locally if this server can, and otherwise forwards it.
func (s *Server) Call(ctx context.Context, h rpc.Header, method string, args, reply any) error {
	ctx = s.traceCall(ctx, h.Token, method, args)
	h = withSource(ctx, h)
	traits, _ := s.Registry.Traits(method)
	if encoded, forwarded, err := s.forwardRemote(ctx, h, method, args, traits); err != nil {
		return err
	} else if forwarded {
		return rpc.Decode(encoded, reply)
	}
	if local := traits.AnyServer || h.Direct; local || s.Raft.IsLeader() {
		if err := s.dispatch(ctx, h, method, args, reply); local || !router.IsNoLeader(err) {
			s.Router.CountLocalCall()
			return err
		}
	}
	var body []byte
	return s.toLeader(ctx, traits, func(ctx context.Context, t rpc.Target) error {
		if t.ID == s.NodeID {
			return s.dispatch(ctx, h, method, args, reply)
		}
		if body == nil {
			var err error
			if body, err = rpc.Append(nil, args); err != nil {
				return err
			}
		}
		forward := h
		forward.Direct = true
		encoded, err := s.Router.Pool.Call(ctx, t, forward, method, body)
		if err != nil {
			return err
		}
		return rpc.Decode(encoded, reply)
	})
}

// withSource completes the header of a request from a Consul agent, whose address is in ctx.
func withSource(ctx context.Context, h rpc.Header) rpc.Header {
	if h.Source == "" {
		h.Source = rpc.SourceOf(ctx)
	}
	return h
}

// dispatch executes an in-process RPC on this server.
func (s *Server) dispatch(ctx context.Context, h rpc.Header, method string, args, reply any) (err error) {
	defer s.observeCall(method, "internal", time.Now(), &err)
	if err := s.awaitNewCluster(ctx, method); err != nil {
		return err
	}
	if err := s.aclBarrier(ctx, method, h.Token); err != nil {
		return err
	}
	return s.withAuthorizer(ctx, method, h.Token, func(az acl.Authorizer) error {
		return s.Registry.Dispatch(s.attributed(ctx, az, h), az, method, args, reply)
	})
}

// withAuthorizer runs do with the token's authorizer. It resolves the token again if the authorizer became outdated while do
// waited.
func (s *Server) withAuthorizer(ctx context.Context, method, token string, do func(az acl.Authorizer) error) error {
	if !s.Raft.Replayed() {
		if method == raftstore.LeaderMethod.Name || method == raftstore.PeersMethod.Name {
			token = "" // these need no permission, and must work while the server cannot verify tokens
		}
		if traits, _ := s.Registry.Traits(method); traits.Stateless {
			ctx = AllowLogPreview(ctx)
		}
	}
	for first := true; ; first = false {
		az, err := s.gate.resolveFor(ctx, method, token)
		if err == nil && first {
			err = s.admitCall(az, method)
		}
		if err != nil {
			return err
		}
		if err = do(az); !errors.Is(err, acl.ErrOutdated) {
			s.services.quotas.CountRefusal(err)
			return err
		}
	}
}

// toLeader runs try against the leader, which may be this server, with retries.
func (s *Server) toLeader(ctx context.Context, traits rpc.Traits, try router.Attempt) error {
	return s.explainNoLeader(ctx, s.Router.Do(ctx, s.leader, traits.Idempotent, try))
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
	s.traceTransfer(ctx, h.Token, router.SaveMethod)
	if s.Router.IsRemote(h) {
		return s.Federation.SaveSnapshot(ctx, h, opts, w, before)
	}
	return s.withAuthorizer(ctx, router.SaveMethod, h.Token, func(az acl.Authorizer) error { return s.services.raft.Save(ctx, az, opts, w, before) })
}

// Restore implements httpapi.Snapshots.
func (s *Server) Restore(ctx context.Context, h rpc.Header, r io.Reader, report io.Writer) error {
	s.traceTransfer(ctx, h.Token, router.RestoreMethod)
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

package server

import (
	"context"
	"fmt"
	"time"

	"lictor/agent/federation"
	"lictor/agent/token"
	"lictor/internal/acl"
	"lictor/internal/mesh/configentry"
	"lictor/internal/replicator"
	"lictor/internal/rpc"
)

// The primary datacenter owns policies, roles, tokens that are not local, configuration entries and intentions. Servers of all
// others send it what changes these, copy them, and ask it about the tokens that they do not copy.

// forwardRemote makes a call in another datacenter if it is for one, or if the primary one owns it, and tells whether it did. Args is a pointer,
// or what that is encoded to.
func (s *Server) forwardRemote(ctx context.Context, h rpc.Header, method string, args any, kind rpc.Traits) (reply []byte, away bool, err error) {
	moved, err := s.toPrimary(ctx, &h, method, args)
	if err != nil || !s.Router.IsRemote(h) {
		return nil, false, err
	}
	body, encoded := args.([]byte)
	if !encoded {
		if body, err = rpc.Append(nil, args); err != nil {
			return nil, false, err
		}
	}
	reply, err = s.Federation.Call(ctx, h, method, body, kind)
	if moved {
		err = WrapPrimaryError(s.Primary(), err)
	}
	return reply, true, err
}

// toPrimary makes a call that the primary datacenter owns one for there. One that is not to be sent on is refused: no server of this
// datacenter asks for that, and carried out here it would make the copies differ. It tells whether the call is now for there.
func (s *Server) toPrimary(ctx context.Context, h *rpc.Header, method string, args any) (bool, error) {
	primary := s.Primary()
	if primary == "" || s.Router.IsRemote(*h) {
		return false, nil
	}
	owned, err := s.Registry.Owned(ctx, *h, method, args)
	if err != nil || !owned {
		return false, err
	}
	if h.Direct {
		return false, rpc.Errorf(rpc.NoDatacenter, "%s is for the primary datacenter %q, and %q is not that", method, primary, s.Cfg.Node.Datacenter)
	}
	if h.Hops == federation.HopPrimary {
		return false, rpc.Errorf(rpc.NoDatacenter, "datacenters take each other for the primary one: primary_datacenter of %q is %q", s.Cfg.Node.Datacenter, primary)
	}
	h.Datacenter = primary
	if h.Hops > 0 {
		h.Hops = federation.HopPrimary
	}
	return true, nil
}

// WrapPrimaryError names the primary datacenter in the error of a call for there, if it is about a datacenter or about ACLs that are off:
// who has made the call has named none, and would take it for an error of this one.
func WrapPrimaryError(primary string, err error) error {
	if code := rpc.CodeOf(err); code != rpc.NoDatacenter && code != rpc.CodeOf(acl.ErrDisabled) {
		return err
	}
	return fmt.Errorf("primary datacenter %q: %w", primary, err)
}

// outboundToken is a token as it leaves for another datacenter: one that is good here alone stays here.
func (s *Server) outboundToken(ctx context.Context, token string) string {
	if token != "" && s.Cfg.ACL.Enabled && s.services.acl.LocalSecret(ctx, token) {
		return ""
	}
	return token
}

// primaryReplicator is what this server copies from the primary datacenter while it leads; nil is nothing.
type primaryReplicator = *replicator.Copier[acl.Authorizer]

// newReplicator makes what copies some kinds of rows.
func (s *Server) newReplicator(kinds []replicator.Kind[acl.Authorizer]) primaryReplicator {
	return &replicator.Copier[acl.Authorizer]{Log: s.Raft, Kinds: kinds, Caller: s, Journal: s.Log.With("module", "agent.server.replication"), Metrics: s.Metrics,
		Wait: min(replicationWait, s.Cfg.Limits.RPCClientTimeout/2),
		Header: func() rpc.Header {
			return rpc.Header{Datacenter: s.Primary(), Token: s.Tokens.Get(token.Replication)}
		}}
}

// replicationWait bounds how long the primary datacenter may hold back an answer.
const replicationWait = 30 * time.Second

// openReplication makes what copies from the primary datacenter, and what others copy from here.
func (s *Server) openReplication() {
	authority := s.services.acl
	owner := &replicator.Owner[acl.Authorizer]{Log: s.Raft, Kinds: append(authority.Replicated(true), s.services.entry.Copied()...), Current: acl.Current}
	rpc.Handle(&s.Registry, replicator.ListMethod, owner.List)
	rpc.Handle(&s.Registry, replicator.FetchMethod, owner.Fetch)
	if s.Primary() == "" {
		return
	}
	authority.Own(&s.Registry)
	configentry.Own(&s.Registry)
	s.leaderLoop.entries = s.newReplicator(s.services.entry.Copied())
	if s.Cfg.ACL.Enabled {
		s.leaderLoop.acls = s.newReplicator(authority.Replicated(s.ReplicatesTokens()))
		authority.ReplicationStatus = s.leaderLoop.acls.Status
	}
}

package agent

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"lictor/internal/acl"
	aclstore "lictor/internal/acl/store"
	"lictor/internal/mesh/configentry"
	"lictor/internal/replicator"
	"lictor/internal/rpc"
	"lictor/raftstore"
)

// The primary datacenter owns policies, roles, tokens that are not local, configuration entries and intentions. Servers of all
// others send it what changes these, copy them, and ask it about the tokens that they do not copy.

// primary is the datacenter that owns ACLs and configuration entries; "" if it is this one.
func (a *Agent) primary() string {
	if p := a.cfg.Federate.Primary; p != a.cfg.Node.Datacenter {
		return p
	}
	return ""
}

// copiesTokens tells whether the tokens of the primary datacenter are copied.
func (a *Agent) copiesTokens() bool { return a.cfg.ACL.TokenReplication }

// away makes a call in another datacenter if it is for one, or if the primary one owns it, and tells whether it did. Args is a pointer,
// or what that is encoded to.
func (s *server) away(ctx context.Context, h rpc.Header, method string, args any, kind rpc.Traits) (reply []byte, away bool, err error) {
	moved, err := s.toPrimary(ctx, &h, method, args)
	if err != nil || !s.agent.route.abroad(h) {
		return nil, false, err
	}
	body, encoded := args.([]byte)
	if !encoded {
		if body, err = rpc.Append(nil, args); err != nil {
			return nil, false, err
		}
	}
	reply, err = s.federation.call(ctx, h, method, body, kind)
	if moved {
		err = s.agent.ofPrimary(err)
	}
	return reply, true, err
}

// toPrimary makes a call that the primary datacenter owns one for there. One that is not to be sent on is refused: no server of this
// datacenter asks for that, and carried out here it would make the copies differ. It tells whether the call is now for there.
func (s *server) toPrimary(ctx context.Context, h *rpc.Header, method string, args any) (bool, error) {
	primary := s.agent.primary()
	if primary == "" || s.agent.route.abroad(*h) {
		return false, nil
	}
	owned, err := s.registry.Owned(ctx, *h, method, args)
	if err != nil || !owned {
		return false, err
	}
	if h.Direct {
		return false, rpc.Errorf(rpc.NoDatacenter, "%s is for the primary datacenter %q, and %q is not that", method, primary, s.agent.cfg.Node.Datacenter)
	}
	if h.Hops == onward {
		return false, rpc.Errorf(rpc.NoDatacenter, "datacenters take each other for the primary one: primary_datacenter of %q is %q", s.agent.cfg.Node.Datacenter, primary)
	}
	h.Datacenter = primary
	if h.Hops > 0 {
		h.Hops = onward
	}
	return true, nil
}

// ofPrimary names the primary datacenter in the error of a call for there, if it is about a datacenter or about ACLs that are off:
// who has made the call has named none, and would take it for an error of this one.
func (a *Agent) ofPrimary(err error) error {
	if code := rpc.CodeOf(err); code != rpc.NoDatacenter && code != rpc.CodeOf(acl.ErrDisabled) {
		return err
	}
	return fmt.Errorf("primary datacenter %q: %w", a.primary(), err)
}

// carried is a token as it leaves for another datacenter: one that is good here alone stays here.
func (a *Agent) carried(ctx context.Context, token string) string {
	if token != "" && a.cfg.ACL.Enabled && a.server.services.acl.LocalSecret(ctx, token) {
		return ""
	}
	return token
}

// elsewhere makes what finds the rights of tokens that only the primary datacenter knows; nil where this is that.
func (a *Agent) elsewhere(count func()) *aclstore.RemoteResolver {
	primary := a.primary()
	if primary == "" {
		return nil
	}
	return a.newRemote(func(ctx context.Context, token string) (*aclstore.Resolution, error) {
		count()
		said, err := aclstore.ResolveGlobalMethod.Call(ctx, a.caller, rpc.Header{Token: token, Datacenter: primary}, &aclstore.ResolveGlobalRequest{Datacenter: a.cfg.Node.Datacenter})
		return said, a.ofPrimary(err)
	})
}

// awaitsCopies makes what tells whether the tokens of the primary datacenter are to be copied, and none has been yet: until then that is asked
// about them, so that one of them can be used to begin.
func (a *Agent) awaitsCopies(node *raftstore.Node) func() bool {
	var copied atomic.Bool
	return func() bool {
		if a.copiesTokens() && !copied.Load() && aclstore.HasReplicatedTokens(node.DB().Read().Unwatched()) {
			copied.Store(true)
		}
		return a.copiesTokens() && !copied.Load()
	}
}

// newRemote makes what asks for the rights of tokens, and keeps the answers as the configuration says.
func (a *Agent) newRemote(ask func(ctx context.Context, token string) (*aclstore.Resolution, error)) *aclstore.RemoteResolver {
	r := &aclstore.RemoteResolver{Defaults: a.aclDefaults(), TTL: a.cfg.ACL.TokenTTL, Down: a.cfg.ACL.DownPolicy, Context: a.ctx, Fetch: ask}
	for _, ttl := range []time.Duration{a.cfg.ACL.PolicyTTL, a.cfg.ACL.RoleTTL} { // all that a token may do is one answer
		if ttl > 0 {
			r.TTL = min(r.TTL, ttl)
		}
	}
	return r
}

// unknownToken tells whether there is no such token in the state that was looked at.
func unknownToken(err error) bool {
	return errors.Is(err, acl.ErrNotFound) || errors.Is(err, acl.ErrNotBootstrapped)
}

// A copying is what this server copies from the primary datacenter while it leads; nil is nothing.
type copying = *replicator.Copier[acl.Authorizer]

// newCopier makes what copies some kinds of rows.
func (a *Agent) newCopier(kinds []replicator.Kind[acl.Authorizer]) copying {
	return &replicator.Copier[acl.Authorizer]{Log: a.server.node, Kinds: kinds, Caller: a.caller, Journal: a.log.With("module", "agent.server.replication"), Metrics: a.metrics,
		Wait: min(copyWait, a.cfg.Limits.RPCClientTimeout/2),
		Header: func() rpc.Header {
			return rpc.Header{Datacenter: a.primary(), Token: a.secrets.get(tokenReplication)}
		}}
}

// copyWait bounds how long the primary datacenter may hold back an answer.
const copyWait = 30 * time.Second

// openCopies makes what copies from the primary datacenter, and what others copy from here.
func (s *server) openCopies() {
	a, authority := s.agent, s.services.acl
	owner := &replicator.Owner[acl.Authorizer]{Log: s.node, Kinds: append(authority.Replicated(true), s.services.entry.Copied()...), Current: acl.Current}
	rpc.Handle(&s.registry, replicator.ListMethod, owner.List)
	rpc.Handle(&s.registry, replicator.FetchMethod, owner.Fetch)
	if a.primary() == "" {
		return
	}
	authority.Own(&s.registry)
	configentry.Own(&s.registry)
	s.entries = a.newCopier(s.services.entry.Copied())
	if a.cfg.ACL.Enabled {
		s.acls = a.newCopier(authority.Replicated(a.copiesTokens()))
		authority.ReplicationStatus = s.acls.Status
	}
}

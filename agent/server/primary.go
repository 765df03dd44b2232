package server

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"lictor/agent/config"
	"lictor/agent/federation"
	"lictor/agent/router"
	"lictor/internal/acl"
	"lictor/internal/enrollment"
	"lictor/internal/foundation/reason"
	"lictor/internal/mesh/configentry"
	"lictor/internal/replicator"
	"lictor/internal/rpc"
)

// The primary datacenter owns policies, roles, global tokens, config entries and intentions. Secondary datacenters forward
// writes to it, replicate from it, and query it for tokens that they do not replicate.

// A remoteForwarder sends method calls to other datacenters.
type remoteForwarder struct {
	settings   *config.Config
	route      *router.Router
	federation *federation.Federation
	enrolled   func() *enrollment.Federation
}

// forwardRemote forwards a method call that targets another datacenter or belongs to the primary, and reports whether it did.
func (f *remoteForwarder) forwardRemote(ctx context.Context, r *request) (reply []byte, forwarded bool, err error) {
	moved, err := f.toPrimary(ctx, r)
	if err != nil || !f.route.IsRemote(r.Header) {
		return nil, false, err
	}
	args, err := r.encodedArguments()
	if err != nil {
		return nil, false, err
	}
	reply, err = f.federation.Call(ctx, r.Header, r.traits.Name, args, *r.traits)
	if moved {
		err = WrapPrimaryError(f.settings.Primary(), err)
	}
	return reply, true, err
}

// toPrimary retargets r if the primary datacenter owns the RPC, and reports whether it did. It rejects such an RPC if marked
// Direct: no server sends that, and executing it here would make the replicas diverge.
func (f *remoteForwarder) toPrimary(ctx context.Context, r *request) (bool, error) {
	h := &r.Header
	if r.endpoint.ToPrimary == nil || f.route.IsRemote(*h) { // only a secondary datacenter or an enrolled one sets it
		return false, nil
	}
	current := cmp.Or(f.enrolled().Primary(), f.settings.Federate.Primary)
	changed := current != f.settings.Federate.Primary
	if f.settings.Primary() == "" && !changed {
		return false, nil
	}
	args, err := r.arguments()
	if err != nil || !r.endpoint.ToPrimary(ctx, *h, args) {
		return false, err
	}
	method, primary := r.traits.Name, f.settings.Primary()
	if changed { // a former primary must not accept a write that nobody replicates
		return false, rpc.Errorf(rpc.NoDatacenter, "the primary datacenter is now %q: run lictor restart on each server of %q", current, f.settings.Node.Datacenter)
	}
	if h.Direct {
		return false, rpc.Errorf(rpc.NoDatacenter, "%s must run in the primary datacenter %q, not in %q", method, primary, f.settings.Node.Datacenter)
	}
	if h.Hops == federation.HopPrimary {
		return false, rpc.Errorf(rpc.NoDatacenter, "datacenters disagree on the primary: primary_datacenter of %q is %q; set the same value everywhere", f.settings.Node.Datacenter, primary)
	}
	h.Datacenter = primary
	if h.Hops > 0 {
		h.Hops = federation.HopPrimary
	}
	return true, nil
}

// WrapPrimaryError names the primary datacenter in routing and "ACLs disabled" errors, which the caller would otherwise
// attribute to the local one.
func WrapPrimaryError(primary string, err error) error {
	if code := rpc.CodeOf(err); code != rpc.NoDatacenter && code != rpc.CodeOf(acl.ErrDisabled) {
		return err
	}
	if errors.Is(err, rpc.ErrNoDatacenter) { // DNS and caches would take it to mean that the queried datacenter does not exist
		return rpc.Errorf(rpc.NoDatacenter, "primary datacenter %q: %s", primary, err)
	}
	// Hide reason.NoRoute, which would mean that the request did not reach this datacenter.
	return reason.With(fmt.Errorf("primary datacenter %q: %w", primary, err), reason.Other)
}

// outboundToken returns the token to send to another datacenter. Local tokens are never sent: see enrollment.RemoteToken.
func (s *Server) outboundToken(ctx context.Context, token string) (outbound string, ok bool) {
	if token != "" && s.aclsEnabled() && s.services.acl.LocalSecret(ctx, token) {
		return enrollment.RemoteToken(s.Raft.DB().ReadUnwatched(), token)
	}
	return token, true
}

// primaryReplicator replicates from the primary datacenter on the leader. A nil value does nothing.
type primaryReplicator = *replicator.Replicator[acl.Authorizer]

// newReplicator returns a replicator for the given kinds of rows.
func (s *Server) newReplicator(kinds []replicator.Kind[acl.Authorizer]) primaryReplicator {
	return &replicator.Replicator[acl.Authorizer]{Log: s.Raft, Kinds: kinds, Caller: s, Logger: s.Log.With("module", "agent.server.replication"), Metrics: s.Metrics,
		Problems: s.Problems, CheckOrigin: s.checkPrimaryOrigin, Wait: min(replicationWait, s.Settings.Limits.RPCClientTimeout/2),
		Header: func() rpc.Header {
			return rpc.Header{Datacenter: s.Settings.Primary(), Token: s.ReplicationToken()}
		}}
}

// replicationWait limits a blocking query to the primary datacenter.
const replicationWait = 30 * time.Second

// registerReplication registers the replication RPCs and, in a secondary datacenter, the writes that belong to the primary.
func (s *Server) registerReplication() {
	kinds := append(s.services.acl.Replicated(true), s.services.entry.ReplicatedTables()...)
	owner := &replicator.Primary[acl.Authorizer]{Log: s.Raft, Kinds: kinds, Origin: dataOrigin, CheckAuthorizer: acl.Current}
	rpc.Handle(&s.Registry, replicator.ListMethod, owner.List)
	rpc.Handle(&s.Registry, replicator.FetchMethod, owner.Fetch)
	if s.Settings.Primary() != "" || s.Settings.Enrollment.Enabled { // a promotion can replace an enrolled primary
		s.services.acl.Own(&s.Registry)
		configentry.ForwardWritesToPrimary(&s.Registry)
		forwardFederationStates(&s.Registry)
	}
}

// newReplicators returns the replicators of a secondary datacenter.
func (s *Server) newReplicators() (acls, entries primaryReplicator) {
	if s.Settings.Primary() == "" {
		return nil, nil
	}
	if s.Settings.ACL.Enabled {
		acls = s.newReplicator(s.services.acl.Replicated(s.Settings.ACL.TokenReplication))
	}
	return acls, s.newReplicator(s.services.entry.ReplicatedTables())
}

// hasConsulSecondary implements configentry.Service.HasConsulSecondary.
func (f *remoteForwarder) hasConsulSecondary() bool {
	return f.settings.Primary() == "" && len(f.federation.ConsulVersions()) > 0
}

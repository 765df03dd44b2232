package tokenresolver

import (
	"context"
	"sync/atomic"
	"time"

	"lictor/agent/datadir"
	"lictor/agent/server"
	"lictor/internal/acl"
	aclstore "lictor/internal/acl/store"
	"lictor/internal/foundation/retry"
	"lictor/internal/foundation/telemetry"
	"lictor/internal/rpc"
	"lictor/internal/state"
	"lictor/raftstore"
)

// A serverResolver resolves tokens from a server's own state, as far as the server's status allows.
type serverResolver struct {
	*Resolver
	node       *raftstore.Node
	stored     *aclstore.Resolver
	took       *telemetry.Sample
	replicated aclstore.ReplicatedTokens

	consulTokens datadir.ManagementTokens // valid until the restore

	provisional *aclstore.Resolver                // reads preview
	preview     atomic.Pointer[raftstore.Preview] // nil once the server has caught up
}

func newServerResolver(base *Resolver, node *raftstore.Node) *serverResolver {
	stored := base.newResolver()
	stored.DB, stored.Context = node.DB, base.Context
	stored.Hit, stored.Miss = base.Metrics.Counter("acl.token.cache_hit").Inc, base.Metrics.Counter("acl.token.cache_miss").Inc
	r := &serverResolver{Resolver: base, node: node, stored: stored, took: base.Metrics.Sample("acl.ResolveToken"), provisional: base.newResolver()}
	if base.Settings.Node.Adopted && !server.Populated(node) {
		r.consulTokens = base.readConsulTokens(stored.LocalOnly)
	}
	return r
}

// Resolve implements server.Resolvers.Resolve.
func (r *serverResolver) Resolve(ctx context.Context, token string) (acl.Authorizer, error) {
	if (token == "" || token == aclstore.AnonymousSecret) && r.lacksAnonymousPolicies() {
		return r.resolveAnonymousInPrimary(ctx)
	}
	return r.ResolveForRenewal(ctx, token)
}

// lacksAnonymousPolicies reports whether this is a new secondary whose own anonymous token would hide everything.
func (r *serverResolver) lacksAnonymousPolicies() bool {
	replicates := r.primary != nil && r.Settings.ACL.TokenReplication
	return replicates && r.Settings.ACL.DefaultPolicy == "deny" && r.node.Decide(raftstore.UseToken) == raftstore.Serve && r.awaitsReplication()
}

// resolveAnonymousInPrimary ignores the down policy, which would open the datacenter to everyone or answer that no service exists.
func (r *serverResolver) resolveAnonymousInPrimary(ctx context.Context) (acl.Authorizer, error) {
	defer r.took.Since(time.Now())
	az, err := r.primary.Resolve(ctx, "")
	if down, ok := az.(*acl.DownAuthorizer); ok {
		err = down.Cause
	}
	if err != nil {
		return nil, &server.UnknownAnonymousError{Cause: err}
	}
	return az, nil
}

// ResolveForRenewal implements server.Resolvers.Renewal.
func (r *serverResolver) ResolveForRenewal(ctx context.Context, token string) (acl.Authorizer, error) {
	defer r.took.Since(time.Now())
	action := r.node.Decide(raftstore.UseToken)
	if action == raftstore.Serve && r.preview.Load() != nil {
		r.preview.Store(nil)
	}
	az, err := r.stored.Resolve(token)
	if err == nil && token != "" && action != raftstore.Serve {
		if !server.CaughtUp(ctx, r.node) {
			return nil, server.ErrNotReplayed
		}
		az, err = r.stored.Resolve(token)
	}
	if unknownToken(err) {
		return r.resolveUnknown(ctx, token, err)
	}
	return az, err
}

// resolveUnknown resolves a token that the local state has refused with err.
func (r *serverResolver) resolveUnknown(ctx context.Context, token string, err error) (az acl.Authorizer, _ error) {
	if r.isCutoverToken(r.node, token) || (r.consulTokens.Has(token) && !server.Populated(r.node)) {
		return acl.AllowAll(), nil
	}
	if r.primary != nil && !r.Settings.ACL.TokenReplication {
		if cached, ok := r.primary.Cached(token); ok {
			return cached, nil
		}
	}
	awaiting := r.Settings.NeedsRestore() && !server.Populated(r.node)
	current := server.CaughtUp(ctx, r.node) && server.HasClusterID(ctx, r.node) // before that, the first leader may still store the token
	if current {                                                                // another server may just have created the token
		az, err = r.stored.Resolve(token)
	}
	if r.primary != nil && unknownToken(err) && (!r.Settings.ACL.TokenReplication || (current && r.awaitsReplication())) {
		az, err = r.primary.Resolve(ctx, token)
	}
	switch {
	case err != nil && r.isRecoveryToken(token): // last, as a stored token may have the same secret
		return acl.Recovery(r.Settings.Node.Name), nil
	case awaiting && unknownToken(err): // the snapshot may contain it
		return nil, server.ErrAwaitingRestore
	case !current && rpc.CodeOf(err) == rpc.PermissionDenied: // stale state cannot prove that a token is unknown
		return nil, server.ExplainUnverified(r.node, state.ErrNoLeader)
	}
	return az, err
}

// awaitsReplication reports whether the first token replication is pending. Until then tokens are resolved in the primary
// datacenter, so that an operator can use one to set the replication token.
func (r *serverResolver) awaitsReplication() bool {
	return !r.replicated.Exist(r.node.DB().ReadUnwatched())
}

// Diagnose implements server.Resolvers.Diagnose. A restarted server without a leader resolves the token as of the end of its log,
// which has every ACL change that it knew before the restart.
func (r *serverResolver) Diagnose(ctx context.Context, token string) (acl.Authorizer, error) {
	if p := r.preview.Load(); p != nil && r.needsPreview(ctx, token) {
		if tx, err := p.Read(ctx); err != nil {
			r.Log.Debug("cannot resolve ACL tokens from the Raft log", "error", err)
		} else if az, err := r.provisional.Provisional(tx, token); err == nil {
			return az, nil
		}
	}
	return r.Resolve(ctx, token) // it may also be a recovery token, or a token of the primary datacenter
}

// leaderPollInterval is how often needsPreview checks for a leader.
const leaderPollInterval = 50 * time.Millisecond

// needsPreview waits long enough for a leader to make itself known, except for the anonymous token, which cannot be revoked.
func (r *serverResolver) needsPreview(ctx context.Context, token string) bool {
	ctx, cancel := context.WithTimeout(ctx, raftstore.MaxLeaderSilence+2*leaderPollInterval)
	defer cancel()
	for {
		if action := r.node.Decide(raftstore.UseDiagnosis); action != raftstore.Wait || token == "" {
			return action != raftstore.Serve
		}
		if retry.Sleep(ctx, leaderPollInterval) != nil {
			return false
		}
	}
}

// readConsulTokens returns the tokens that may restore into a server on an adopted directory.
func (r *Resolver) readConsulTokens(localOnly bool) datadir.ManagementTokens {
	tokens, err := datadir.ReadManagementTokens(r.Settings.Node.DataDir, localOnly)
	if err != nil {
		r.Log.Warn("failed to read Consul's management tokens; the restore needs acl.tokens.initial_management", "error", err)
	}
	return tokens
}

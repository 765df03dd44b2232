package agent

import (
	"context"
	"crypto/subtle"
	"errors"
	"sync/atomic"
	"time"

	"lictor/agent/agentenv"
	"lictor/agent/server"
	"lictor/agent/token"
	"lictor/internal/acl"
	aclstore "lictor/internal/acl/store"
	"lictor/internal/rpc"
	"lictor/internal/state"
	"lictor/raftstore"
)

// aclResolver resolves ACL tokens to authorizers, in both modes.
type aclResolver struct {
	*agentenv.Env
	caller  rpc.Caller
	resolve server.ResolveFunc // tests may set it before Start
}

// resolver makes what finds what a token may do. On a server node has the state, on a client agent it is nil.
func (ar *aclResolver) resolver(node *raftstore.Node) func(ctx context.Context, token string) (acl.Authorizer, error) {
	if !ar.Cfg.ACL.Enabled {
		return allowAll
	}
	hit, miss := ar.Metrics.Counter("acl.token.cache_hit"), ar.Metrics.Counter("acl.token.cache_miss")
	took := ar.Metrics.Sample("acl.ResolveToken")
	if node != nil {
		r := ar.newResolver()
		r.DB, r.Context, r.Hit, r.Miss = node.DB, ar.Ctx, func() { hit.Add(1) }, func() { miss.Add(1) }
		there, begins := ar.primaryResolver(func() { miss.Add(1) }), ar.awaitsReplication(node)
		return func(ctx context.Context, token string) (acl.Authorizer, error) {
			defer took.Since(time.Now())
			az, err := r.Resolve(token)
			if !unknownToken(err) {
				return az, err
			}
			if there != nil && !ar.ReplicatesTokens() {
				if known, ok := there.Cached(token); ok {
					return known, nil
				}
			}
			current := server.CaughtUp(ctx, node)
			if current { // it may have been made a moment ago, at another server
				az, err = r.Resolve(token)
			}
			if there != nil && unknownToken(err) && (!ar.ReplicatesTokens() || current && begins()) {
				az, err = there.Resolve(ctx, token)
			}
			if err != nil && ar.isRecoveryToken(token) { // last, as a stored token may have the same secret
				return acl.Recovery(ar.Cfg.Node.Name), nil
			}
			if !current && rpc.CodeOf(err) == rpc.PermissionDenied { // who knows but an old state can deny nothing
				return nil, state.ErrNoLeader
			}
			return az, err
		}
	}
	r := ar.newRemote(func(ctx context.Context, token string) (*aclstore.Resolution, error) {
		miss.Add(1)
		return aclstore.ResolveMethod.Call(ctx, ar.caller, rpc.Header{Token: token}, &struct{}{})
	})
	return func(ctx context.Context, token string) (acl.Authorizer, error) {
		defer took.Since(time.Now())
		return r.Resolve(ctx, token)
	}
}

// inTx makes what finds what a token may do that is not the asker's, in the state that an answer is made from; nil where
// there are no ACLs.
func (ar *aclResolver) inTx() func(*state.Tx, string) (acl.Authorizer, error) {
	if !ar.Cfg.ACL.Enabled {
		return nil
	}
	return ar.newResolver().Within
}

// newResolver makes what finds what tokens may do by the state of a server.
func (ar *aclResolver) newResolver() *aclstore.Resolver {
	secondary := ar.Primary() != ""
	return &aclstore.Resolver{Datacenter: ar.Cfg.Node.Datacenter, Defaults: ar.ACLDefaults(), Secondary: secondary, LocalOnly: secondary && !ar.ReplicatesTokens()}
}

// forDNS makes what finds the rights of DNS questions; nil where there are no ACLs.
func (ar *aclResolver) forDNS() func(context.Context, string) (acl.Authorizer, error) {
	if !ar.Cfg.ACL.Enabled {
		return nil
	}
	return ar.resolve
}

// resolveLocal finds what a token may do that has come to this very agent: its recovery token is good here alone.
func (ar *aclResolver) resolveLocal(ctx context.Context, token string) (acl.Authorizer, error) {
	if ar.isRecoveryToken(token) {
		return acl.Recovery(ar.Cfg.Node.Name), nil
	}
	return ar.resolve(ctx, token)
}

func (ar *aclResolver) isRecoveryToken(secret string) bool {
	recovery := ar.Tokens.Get(token.Recovery)
	return recovery != "" && ar.Cfg.ACL.Enabled && subtle.ConstantTimeCompare([]byte(recovery), []byte(secret)) == 1
}

// allowAll finds what a token may do where there are no ACLs: everybody may do everything.
func allowAll(context.Context, string) (acl.Authorizer, error) { return acl.AllowAll(), nil }

// primaryResolver makes what finds the rights of tokens that only the primary datacenter knows; nil where this is that.
func (ar *aclResolver) primaryResolver(count func()) *aclstore.RemoteResolver {
	primary := ar.Primary()
	if primary == "" {
		return nil
	}
	return ar.newRemote(func(ctx context.Context, token string) (*aclstore.Resolution, error) {
		count()
		said, err := aclstore.ResolveGlobalMethod.Call(ctx, ar.caller, rpc.Header{Token: token, Datacenter: primary}, &aclstore.ResolveGlobalRequest{Datacenter: ar.Cfg.Node.Datacenter})
		return said, server.WrapPrimaryError(ar.Primary(), err)
	})
}

// awaitsReplication makes what tells whether the tokens of the primary datacenter are to be copied, and none has been yet: until then that is asked
// about them, so that one of them can be used to begin.
func (ar *aclResolver) awaitsReplication(node *raftstore.Node) func() bool {
	var copied atomic.Bool
	return func() bool {
		if ar.ReplicatesTokens() && !copied.Load() && aclstore.HasReplicatedTokens(node.DB().Read().Unwatched()) {
			copied.Store(true)
		}
		return ar.ReplicatesTokens() && !copied.Load()
	}
}

// newRemote makes what asks for the rights of tokens, and keeps the answers as the configuration says.
func (ar *aclResolver) newRemote(ask func(ctx context.Context, token string) (*aclstore.Resolution, error)) *aclstore.RemoteResolver {
	r := &aclstore.RemoteResolver{Defaults: ar.ACLDefaults(), TTL: ar.Cfg.ACL.TokenTTL, Down: ar.Cfg.ACL.DownPolicy, Context: ar.Ctx, Fetch: ask}
	for _, ttl := range []time.Duration{ar.Cfg.ACL.PolicyTTL, ar.Cfg.ACL.RoleTTL} { // all that a token may do is one answer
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

// agentACLBarrier is aclBarrier for the HTTP endpoints that an agent authorizes itself. The recovery token never waits.
func (p process) agentACLBarrier(ctx context.Context, token string, write bool) error {
	if !p.Cfg.ACL.Enabled || p.server == nil || p.acls.isRecoveryToken(token) {
		return nil
	}
	return p.server.SyncACLs(ctx, write)
}

// open sets up token resolution. node is nil on client agents.
func (ar *aclResolver) open(caller rpc.Caller, node *raftstore.Node) server.ResolveFunc {
	ar.caller = caller
	if ar.resolve == nil {
		ar.resolve = ar.resolver(node)
	}
	return ar.resolve
}

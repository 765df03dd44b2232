package tokenresolver

import (
	"context"

	"lictor/internal/acl"
	aclstore "lictor/internal/acl/store"
	"lictor/internal/rpc"
)

// newGuard returns the resolver with which a client agent that omits ACL settings asks its servers. They deny by default whenever it is used.
func (r *Resolver) newGuard() *aclstore.RemoteResolver {
	guard := r.newRemote("", func(ctx context.Context, token string) (*aclstore.Resolution, error) {
		return aclstore.ResolveMethod.Call(ctx, r.backend.Caller, rpc.Header{Token: token}, &struct{}{})
	})
	guard.Defaults.AllowAll = false
	return guard
}

// Guards reports whether this is a client agent that omits ACL settings, and so must authorize writes with AskServers.
func (r *Resolver) Guards() bool { return r.guard != nil }

// AskServers implements registry.Guarded.Servers.
func (r *Resolver) AskServers(ctx context.Context, token string) (acl.Authorizer, error) {
	if err := r.announced.awaitServer(ctx); err != nil {
		return nil, err
	}
	if !r.announced.Denies() {
		return acl.AllowAll(), nil
	}
	if r.matchesRecoveryToken(token) {
		return acl.Recovery(r.Settings.Node.Name), nil
	}
	az, err := r.guard.Resolve(ctx, token)
	if rpc.CodeOf(err) == acl.CodeDisabled { // the operator is turning ACLs off, and this request reached such a server
		return acl.AllowAll(), nil
	}
	return az, err
}

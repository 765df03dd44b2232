package tokenresolver

import (
	"context"

	"lictor/internal/acl"
	"lictor/internal/rpc"
)

// Guards reports whether this is a client agent that omits ACL settings, and so must authorize writes with AskServers.
func (r *Resolver) Guards() bool { return r.guards }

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
	az, err := r.servers.ResolveWithDefaultDeny(ctx, token) // with acl.enabled, every request fills the cache that serves in an outage
	if rpc.CodeOf(err) == acl.CodeDisabled {                // the operator is turning ACLs off, and this request reached such a server
		return acl.AllowAll(), nil
	}
	return az, err
}

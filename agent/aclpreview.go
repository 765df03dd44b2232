package agent

import (
	"context"
	"sync/atomic"

	"lictor/agent/server"
	"lictor/internal/acl"
	aclstore "lictor/internal/acl/store"
	"lictor/internal/schema"
	"lictor/raftstore"
)

// withLogPreview wraps the token resolver of a server. Until a restarted server has caught up, its state is only its snapshot, and
// resolve accepts no token from that. For requests that allow it, the wrapper resolves tokens as of the end of the server's log,
// which has every ACL change that the server knew before the restart.
func (ar *aclResolver) withLogPreview(node *raftstore.Node, resolve server.ResolveFunc) server.ResolveFunc {
	resolver := ar.newResolver()
	var preview atomic.Pointer[raftstore.Preview] // nil once the server has caught up
	preview.Store(node.NewPreview(aclstore.CopyTables, schema.WritesACLs))
	return func(ctx context.Context, token string) (acl.Authorizer, error) {
		p := preview.Load()
		if p != nil && node.Replayed() {
			preview.Store(nil)
			p = nil
		}
		if p == nil || !server.AllowsLogPreview(ctx) {
			return resolve(ctx, token)
		}
		if token != "" && !server.RestartedWithoutLeader(ctx, node) { // a leader may know of later revocations
			return resolve(ctx, token)
		}
		tx, err := p.Read(ctx)
		if err != nil {
			ar.Log.Debug("cannot resolve ACL tokens from the Raft log", "error", err)
			return resolve(ctx, token)
		}
		if az, err := resolver.Provisional(tx, token); err == nil {
			return az, nil
		}
		return resolve(ctx, token) // it may be a recovery token, or a token of the primary datacenter
	}
}

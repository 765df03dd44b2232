package server

import (
	"context"
	"time"

	"lictor/gossip"
	aclstore "lictor/internal/acl/store"
	"lictor/internal/foundation/retry"
	"lictor/raftstore"
)

// yieldInterval is how often yieldToServerWithACLs looks for a server.
const yieldInterval = 2 * time.Second

// CanBootstrapACLs reports whether m is a live server that denies by default and may become the leader.
func CanBootstrapACLs(m gossip.Member) bool {
	return m.Meta.DefaultDeny && m.Status == gossip.StatusAlive && !m.Meta.ReadReplica
}

// yieldToServerWithACLs transfers the leadership from a server that omits ACL settings to one that denies by default, as long as the
// cluster has no token. Only that server knows acl.tokens.initial_management, and whether a bootstrap is allowed.
func (l *leaderLoop) yieldToServerWithACLs(ctx context.Context) {
	if !l.settings.ACL.Inherits || l.settings.Primary() != "" {
		return
	}
	for !aclstore.HasTokens(l.node.DB().ReadUnwatched()) {
		for _, m := range l.lan.Servers() {
			if !CanBootstrapACLs(m) {
				continue
			}
			err := l.node.Transfer(context.WithoutCancel(ctx), raftstore.Peer{ID: m.Meta.ID}) // success cancels ctx
			if err == nil {
				l.log.Info("transferred the leadership to a server that can bootstrap ACLs", "server", m.Name)
				return
			}
			l.log.Debug("cannot transfer the leadership to a server that can bootstrap ACLs", "server", m.Name, "error", err)
		}
		if retry.Sleep(ctx, yieldInterval) != nil {
			return
		}
	}
}

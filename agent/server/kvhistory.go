package server

import (
	"context"

	"lictor/internal/acl"
	"lictor/internal/state"
	"lictor/kv/history"
	"lictor/kv/revision"
	"lictor/raftstore"
)

// attributed attaches the caller's accessor ID to the writes of an RPC while KV history is enabled.
func (s *Server) attributed(ctx context.Context, az acl.Authorizer) context.Context {
	if az == nil || !revision.Enabled(s.Raft.DB()) {
		return ctx
	}
	return state.WithAccessor(ctx, az.Accessor())
}

// enableDevHistory enables KV history for all keys when a -dev agent first becomes the leader.
func (l *leaderLoop) enableDevHistory(ctx context.Context) {
	if !l.settings.Node.DevMode || raftstore.RequiredFeatures.Get(l.node.DB().Read().Unwatched(), history.Feature) != nil {
		return
	}
	if _, err := l.services.kvHistory.Enable(ctx, acl.AllowAll(), &revision.Setting{}); err != nil {
		l.log.Warn("failed to enable KV history", "error", err)
	}
}

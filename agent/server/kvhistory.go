package server

import (
	"context"

	"lictor/internal/acl"
	"lictor/internal/rpc"
	"lictor/internal/state"
	"lictor/kv/history"
	"lictor/kv/revision"
	"lictor/raftstore"
)

// attributed attaches the caller's address to an RPC, and while KV history is enabled also its token and change note.
func (s *Server) attributed(ctx context.Context, az acl.Authorizer, h rpc.Header) context.Context {
	ctx = rpc.WithSource(ctx, h.Source)
	if az == nil || !revision.Enabled(s.Raft.DB()) {
		return ctx
	}
	origin := state.Origin{Accessor: az.Accessor()}
	if raftstore.RequiredFeatures.Get(s.Raft.DB().Read().Unwatched(), history.UndoFeature) != nil { // older servers would not store them
		origin.Author, origin.Note = revision.Shorten(acl.Describe(az).Description), revision.Shorten(h.Note)
	}
	return state.WithOrigin(ctx, origin)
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

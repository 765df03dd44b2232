package server

import (
	"context"

	"lictor/internal/acl"
	"lictor/internal/foundation/telemetry"
	"lictor/internal/rpc"
	"lictor/internal/state"
	"lictor/internal/state/scan"
	"lictor/kv/history"
	"lictor/kv/revision"
	"lictor/raftstore"
)

// attributed attaches the caller and the fair queue to an RPC, and while KV history is enabled also its token and change note.
func attributed(ctx context.Context, s *Server, az acl.Authorizer, h rpc.Header) context.Context {
	db, from := s.Raft.DB(), h.Origin()
	from.Queue = s.Views.Queue
	ctx = rpc.WithOrigin(ctx, from)
	if acl.Leased(az) {
		ctx = scan.WithResolver(ctx, s.Views.Resolve)
	}
	if az == nil || !revision.Enabled(db) {
		return ctx
	}
	origin := state.Origin{Accessor: az.Accessor()}
	if raftstore.RequiredFeatures.Get(db.ReadUnwatched(), history.UndoFeature) != nil { // that row turns them on
		origin.Author, origin.Note = revision.Shorten(acl.Describe(az).Description), revision.Shorten(h.Note)
	}
	return state.WithOrigin(ctx, origin)
}

// kvHistory emits the usage of each prefix with KV history.
func (g featureGauges) kvHistory(emit telemetry.Emit) {
	tx := g.node.DB().ReadUnwatched()
	for _, setting := range revision.Settings(tx) {
		usage, prefix := setting.WithUsage(tx).Usage, telemetry.Label{Name: "prefix", Value: "/" + setting.Prefix}
		emit("kv_history.bytes", float64(usage.Bytes), prefix)
		emit("kv_history.held_bytes", float64(usage.HeldBytes), prefix)
		emit("kv_history.evicted", float64(usage.Evicted), prefix)
	}
}

// enableDevHistory enables KV history for all keys when a -dev agent first becomes the leader.
func (l *leaderLoop) enableDevHistory(ctx context.Context) {
	if !l.settings.Node.DevMode || raftstore.RequiredFeatures.Get(l.node.DB().ReadUnwatched(), history.Feature) != nil {
		return
	}
	if _, err := l.services.kvHistory.Enable(ctx, acl.AllowAll(), &revision.Setting{}); err != nil {
		l.log.Warn("failed to enable KV history", "error", err)
	}
}

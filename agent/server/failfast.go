package server

import (
	"context"
	"sync/atomic"
	"time"

	"lictor/internal/rpc"
	"lictor/internal/state"
	"lictor/internal/view"
)

// maxLeaderSilence is how long a follower may go without leader contact before it sends subscribers to another server. A
// leader contacts its followers every 100 ms, whatever the raft_multiplier.
const maxLeaderSilence = 2 * time.Second

type failFastKey struct{}

// withFailFast returns a context whose reads do not wait for a leader while the flag is set. This server may be the only
// one that is partitioned, and the caller can try another.
func withFailFast(ctx context.Context, enabled bool) (context.Context, *atomic.Bool) {
	flag := new(atomic.Bool)
	flag.Store(enabled)
	return context.WithValue(ctx, failFastKey{}, flag), flag
}

func failsFast(ctx context.Context) bool {
	flag, ok := ctx.Value(failFastKey{}).(*atomic.Bool)
	return ok && flag.Load()
}

// canRetryElsewhere reports whether a query from another agent should fail instead of waiting for a leader here. That holds for a
// stale read at a restarted or returning server, because a server that kept running can answer it without a leader.
func (s *Server) canRetryElsewhere(r *rpc.Request, q *view.Request) bool {
	return r.Direct || (q.Consistency == state.Stale && (!s.Raft.Replayed() || s.Raft.Returning()))
}

// barrierOrFail is ReadBarrier without rpc_hold_timeout.
func (h *holdingLog) barrierOrFail(ctx context.Context, opts state.ReadOptions) (state.ReadMeta, error) {
	unlimited := opts.Consistency == state.Stale && opts.MaxStale == 0
	if !h.Replayed() || (unlimited && h.Returning()) || (!unlimited && h.Contact().LastContact > maxLeaderSilence) {
		return state.ReadMeta{}, state.ErrNoLeader
	}
	return h.Node.ReadBarrier(ctx, opts)
}

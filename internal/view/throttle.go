package view

import (
	"context"
	"time"

	"lictor/internal/foundation/retry"
	"lictor/internal/rpc"
)

const (
	throttleFactor   = 19 // evaluation takes a twentieth of the time
	maxThrottlePause = 5 * time.Second
)

// HandleThrottled is Handle for a query that scans whole tables. After a server evaluates it for waiting blocking queries
// and streams, it pauses in proportion to the time that took, and coalesces the changes made meanwhile. A new request
// still gets a fresh result.
func HandleThrottled[A comparable, R any](v *Views, q rpc.Query[A, R], eval Evaluator[A, R]) {
	Handle(v, q, eval)
	v.queries[q.Name].throttled = true
}

// throttle pauses after an evaluation that took cost, or until ctx ends.
func (q *query) throttle(ctx context.Context, cost time.Duration) {
	if q.throttled {
		retry.Sleep(ctx, min(throttleFactor*cost, maxThrottlePause))
	}
}

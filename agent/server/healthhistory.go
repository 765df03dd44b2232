package server

import (
	"context"

	"lictor/catalog/timeline"
	"lictor/internal/foundation/telemetry"
	"lictor/internal/rpc"
)

// startHealthHistory is a step of establishing leadership. A Raft peer that lacks the feature must not leave the cluster without
// a leader, so the leader task reports and retries that error.
func (l *leaderLoop) startHealthHistory(ctx context.Context) error {
	if err := l.services.timeline.Sync(ctx); err != nil && rpc.CodeOf(err) != rpc.Invalid {
		return err
	}
	return nil
}

// syncHealthHistory starts the health history before the response to a finalization or a snapshot restore.
func (s *services) syncHealthHistory(ctx context.Context) {
	_ = s.timeline.Sync(ctx) // the leader task reports and retries a failure
}

func (g featureGauges) healthHistory(emit telemetry.Emit) {
	status := timeline.ReadStatus(g.node.DB().ReadUnwatched())
	emit("health.history.events", float64(status.Events))
	emit("health.history.bytes", float64(status.Bytes))
	emit("health.history.recorded", float64(status.Recorded))
	emit("health.history.evicted", float64(status.Evicted))
}

package join

import (
	"context"
	"time"

	"lictor/internal/foundation/problem"
	"lictor/internal/foundation/retry"
)

const (
	splitSubject       = "a separate cluster"
	splitCheckInterval = time.Minute

	splitAdvice = "Servers that each have bootstrap_expect = 1 form separate clusters, which cannot merge. If they should be separate, correct retry_join. " +
		"Otherwise choose the cluster to keep, and save a snapshot of the other, whose data is lost. " +
		"Start its server without that setting and with an empty data directory."
)

// watchSplit reports for as long as the addresses of the join at startup lead to another cluster. A server that has bootstrapped
// alone meets its goal, so it makes no further attempt that could fail. watchSplit runs until ctx ends.
func (l *Loop) watchSplit(ctx context.Context) {
	goal, lan := l.cfg.Goal.(LANGoal)
	if !lan || !l.cfg.Server {
		return
	}
	var addresses []string
	select {
	case addresses = <-l.startupAddresses:
	case <-ctx.Done():
		return
	}
	for goal.isSingleServer() {
		err := l.cfg.Pool.FindForeignServer(ctx, addresses)
		if !l.active(ctx) {
			return
		}
		l.cfg.Problems.Report(problem.JoinIncomplete, splitSubject, problem.WithAdvice(err, splitAdvice), "by", l.cfg.Key)
		retry.Wait(ctx, nil, splitCheckInterval)
	}
	l.cfg.Problems.Report(problem.JoinIncomplete, splitSubject, nil)
}

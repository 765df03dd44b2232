package autopilot

import (
	"cmp"
	"context"
	"slices"
	"time"

	"lictor/internal/foundation/retry"
	"lictor/internal/rpc"
	"lictor/internal/state"
)

// settleTime is how long followers may look unhealthy after an election.
const settleTime = 2 * time.Second

// PrepareRemoval returns an error unless the other voters have a healthy quorum without this server. If it is the leader, it then
// transfers the leadership and returns state.ErrNoLeader, so that the caller retries on the next leader.
func (s *Service) PrepareRemoval(ctx context.Context, id string) error {
	isTarget := func(x ServerState) bool { return x.ID == id && x.Votes() }
	for start := time.Now(); ; {
		cluster, _, err := s.poll(ctx)
		if err != nil || !slices.ContainsFunc(cluster.Servers, isTarget) {
			return err
		}
		voters, healthy := countVoters(slices.DeleteFunc(cluster.Servers, isTarget))
		if tolerance(voters, healthy) >= 0 {
			break
		}
		if time.Since(start) >= settleTime || retry.Sleep(ctx, busyInterval) != nil {
			return rpc.Errorf(rpc.Conflict, "no healthy quorum would remain (%d of %d other voters are healthy): "+
				"first add a server, or repair or remove the unhealthy ones", healthy, voters)
		}
	}
	if id == s.Node.ID {
		return cmp.Or(s.Node.StepDown(ctx), state.ErrNoLeader)
	}
	return nil
}

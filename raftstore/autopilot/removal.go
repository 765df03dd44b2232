package autopilot

import (
	"cmp"
	"context"
	"slices"
	"time"

	"lictor/internal/foundation/fanout"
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

// dropsVoter reports whether the change takes a vote away.
func (c change) dropsVoter() bool {
	return c.server.Votes() && (c.action == removeServer || c.action == demoteServer)
}

// canCommitWithout reports whether a majority of the voters other than id follows this leader and can write its log. Raft uses a new
// configuration before it is committed. Without that majority, dropping the voter would end the quorum, and starting the dropped server
// again would not restore it. Health is the wrong test, because a voter that is leaving too is not healthy, but still votes.
func (s *Service) canCommitWithout(ctx context.Context, id string) bool {
	others, _, err := s.otherVoters(id)
	if err != nil {
		return false
	}
	commits, _ := fanout.Call(others, func(x ServerState) (bool, error) {
		if x.ID == s.Node.ID {
			return true, nil
		}
		stats, follows := s.followerStats(ctx, &x)
		return follows && !stats.CannotWrite, nil
	})
	committing := slices.DeleteFunc(commits, func(ok bool) bool { return !ok })
	return tolerance(len(others), len(committing)) >= 0
}

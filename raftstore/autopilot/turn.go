package autopilot

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"lictor/internal/acl"
	"lictor/internal/foundation/fanout"
	"lictor/internal/foundation/reason"
	"lictor/internal/foundation/retry"
	"lictor/internal/rpc"
)

// Voters take turns to restart or leave. A voter first marks itself as stopping, and then asks the others whether they are ready.
// Of two voters that do so at once, at least one sees the other's mark, and backs off. The mark ends with the process, and its
// successor is not ready until it has caught up. So a turn is not stored, does not expire, and does not depend on who leads.

// ReadyMethod fails unless the server is a voter that has caught up and is not about to stop.
var ReadyMethod = rpc.Method[struct{}, struct{}]{Name: "Operator.VoterReady", AnyServer: true, Idempotent: true, ServersOnly: true,
	ReadOnly: true, BeforeRestore: true, Barrier: rpc.Public}

// A Stop is the way in which a server stops.
type Stop int

// The ways to stop.
const (
	Restart Stop = iota // the server stays a voter, and counts toward the size of the quorum
	Leave               // the leader removes the server
)

const (
	// turnWait is short, because supervisors run a leave within their stop timeout.
	turnWait = 5 * time.Second
	// readyTimeout limits one round of ReadyMethod.
	readyTimeout = 2 * time.Second
	// outageElections is the number of election timeouts after which a missing leader is an outage rather than an election.
	outageElections = 4
)

var (
	errStopping = errors.New("it is about to restart or leave")
	errLeaving  = errors.New("it is leaving")
	errFailed   = errors.New("it has failed")
	errSilent   = errors.New("it does not respond, or has no leader")
)

// Ready serves ReadyMethod. It requires no ACL permission, because only servers may call it.
func (s *Service) Ready(ctx context.Context, _ acl.Authorizer, _ *struct{}) (struct{}, error) {
	if s.stopping.Load() > 0 {
		return struct{}{}, errStopping
	}
	return struct{}{}, s.Node.Ready(ctx, true)
}

// MarkStopping makes the other voters wait for this server, which stops without a turn. The mark lasts as long as the Service.
func (s *Service) MarkStopping() { s.stopping.Add(1) }

// AwaitTurn waits until the cluster can spare this server. The caller must then stop the server, or call release. After turnWait, or
// when ctx ends, it fails with reason.QuorumAtRisk, whose subject lists the voters that are not ready.
func (s *Service) AwaitTurn(ctx context.Context, how Stop) (release func(), err error) {
	release = func() { s.stopping.Add(-1) }
	deadline := time.Now().Add(turnWait)
	backoff := retry.Backoff{Min: 100 * time.Millisecond, Max: 400 * time.Millisecond, Jitter: true}
	for {
		s.MarkStopping()
		err := s.checkSpare(ctx, how)
		if err == nil {
			return release, nil
		}
		release()
		if !time.Now().Before(deadline) {
			return nil, err
		}
		if backoff.Sleep(ctx) != nil {
			return nil, err
		}
	}
}

// checkSpare returns nil if this server needs no turn, or if all other voters that have not failed are ready, and are a quorum.
func (s *Service) checkSpare(ctx context.Context, how Stop) error {
	others, votes, err := s.otherVoters(s.Node.ID)
	if err != nil {
		return err
	}
	voters := len(others)
	if how == Restart {
		voters++
	}
	// A cluster that is too small could never spare this server.
	if !votes || tolerance(voters, len(others)) < 0 {
		return nil
	}
	if age := s.Node.Status().Age; age > outageElections*s.Node.ElectionTimeout { // a restart may be the repair
		s.Node.Log.Warn("not waiting for the other voters, because this server has no current data", "age", age.Round(time.Second))
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, readyTimeout)
	defer cancel()
	// A voter that has failed in gossip may still vote. It is asked only if the quorum needs it, because a dead host takes until the
	// timeout. A leave does not ask it, because the leader learns of a leave through gossip.
	live := slices.DeleteFunc(slices.Clone(others), hasFailed)
	askFailed := how == Restart && tolerance(voters, len(live)) < 0
	_, errs := fanout.Call(others, func(x ServerState) (struct{}, error) {
		if hasFailed(x) && !askFailed {
			return struct{}{}, errFailed
		}
		return struct{}{}, s.checkReady(ctx, &x)
	})
	return judgeTurn(voters, others, errs)
}

// hasFailed reports whether gossip has declared a server failed, or does not know it.
func hasFailed(x ServerState) bool { return x.Status == failedStatus || x.Status == noStatus }

// checkReady returns why another voter is not ready, or nil.
func (s *Service) checkReady(ctx context.Context, x *ServerState) error {
	if x.Status == leavingStatus || x.Status == leftStatus {
		return errLeaving
	}
	err := s.CallServer(ctx, rpc.Target{ID: x.ID, Address: x.Address}, ReadyMethod.Name, new(struct{}), new(struct{}))
	switch {
	case rpc.IsUnknown(err): // 0.13.0 lacks the method
		return nil
	case err != nil && ctx.Err() != nil:
		return errSilent
	}
	return err
}

// judgeTurn returns a refusal unless the ready servers among others are a majority of voters, and the rest have failed. Any other
// server may be restarting, and must not be given the leadership. errs has the results of checkReady.
func judgeTurn(voters int, others []ServerState, errs []error) error {
	var names, causes []string
	onlyFailed := true
	for i, err := range errs {
		if err == nil {
			continue
		}
		name := cmp.Or(others[i].Name, others[i].Address)
		names = append(names, name)
		causes = append(causes, fmt.Sprintf("%s is not ready (%s)", name, err))
		onlyFailed = onlyFailed && errors.Is(err, errFailed)
	}
	if onlyFailed && tolerance(voters, len(others)-len(names)) >= 0 {
		return nil
	}
	refusal := rpc.Errorf(rpc.Conflict, "the cluster cannot spare this server: %s; to risk the quorum, use -force, or ?force in the API",
		strings.Join(causes, ", "))
	return reason.WithSubject(refusal, reason.QuorumAtRisk, strings.Join(names, ", "))
}

// otherVoters returns the voters other than id, and whether id is a voter.
func (s *Service) otherVoters(id string) (others []ServerState, votes bool, err error) {
	servers, err := s.listServers()
	votes = slices.ContainsFunc(servers, func(x ServerState) bool { return x.Votes() && x.ID == id })
	others = slices.DeleteFunc(servers, func(x ServerState) bool { return !x.Votes() || x.ID == id })
	return others, votes, err
}

// Package autopilot monitors server health and manages the Raft configuration: it adds, promotes, demotes and removes servers.
package autopilot

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"lictor/internal/foundation/problem"
	"lictor/internal/foundation/retry"
	"lictor/internal/rpc"
	"lictor/raftstore"
)

const (
	maxInterval   = time.Second            // between reconciliations
	busyInterval  = 250 * time.Millisecond // while changes or promotions are pending
	changeTimeout = 10 * time.Second       // for one membership change
)

// A Service runs autopilot and serves its RPC methods.
type Service struct {
	Node *raftstore.Node
	// Features keeps servers that are too old out of Raft. It may be nil.
	Features *raftstore.FeatureGate
	// Members lists the servers in the gossip pool.
	Members func() []raftstore.Member
	// FetchStats queries another server's log position. It may be nil.
	FetchStats func(ctx context.Context, server raftstore.Member) (raftstore.LogStats, error)
	// ForceLeave removes a dead server from the gossip pool after its removal from Raft. It may be nil.
	ForceLeave func(server raftstore.Member)
	// Settings returns this server's values of the settings that must be the same on all servers. If it is nil, none are compared.
	Settings func() map[string]string
	// SigningError returns why this server cannot sign mesh certificates, or "". It may be nil.
	SigningError func() string
	// CallServer sends an RPC to one server. Settings and AwaitTurn require it.
	CallServer func(ctx context.Context, t rpc.Target, method string, args, reply any) error

	stable   stability
	stopping atomic.Int32 // counts the marks: see AwaitTurn
	once     sync.Once
	wake     chan struct{} // created by once
}

// LastIndex returns the log index that a server last reported, or 0.
func (s *Service) LastIndex(id string) uint64 { return s.stable.lastIndex(id) }

// MembersChanged triggers a reconciliation. It does not block.
func (s *Service) MembersChanged() { retry.Wake(s.wakeCh()) }

// wakeCh returns the channel that wakes Run.
func (s *Service) wakeCh() chan struct{} {
	s.once.Do(func() { s.wake = make(chan struct{}, 1) })
	return s.wake
}

// Run reconciles the Raft configuration at least once per interval until ctx is done, and reports each State. Only the
// leader runs it.
func (s *Service) Run(ctx context.Context, interval time.Duration, report func(State)) {
	s.stable.reset()
	since := time.Now()
	var rejected map[string]bool
	defer s.Node.Problems.Forget(problem.ServerRejected)
	for {
		busy := false
		if cluster, config, err := s.poll(ctx); err == nil {
			report(cluster)
			rejected = s.reportRejections(cluster, rejected)
			busy = s.applyAll(ctx, plan(planner{cluster.Servers, config, since, time.Now()}))
			for i := range cluster.Servers {
				busy = busy || cluster.Servers[i].Role == RoleNonVoter && !cluster.Servers[i].ReadReplica
			}
		}
		delay := min(interval, maxInterval)
		if busy {
			delay = min(interval, busyInterval)
		}
		timer := time.NewTimer(delay)
		select {
		case <-timer.C:
		case <-s.wakeCh():
		case <-ctx.Done():
		}
		timer.Stop()
		if ctx.Err() != nil {
			return
		}
	}
}

// reportRejections reports the rejected servers, and returns their names. before is its previous result. It skips servers that
// have not responded, which may still be starting.
func (s *Service) reportRejections(cluster State, before map[string]bool) map[string]bool {
	rejected := map[string]bool{}
	for _, x := range cluster.Servers {
		if x.rejection != "" && x.Status == aliveStatus && (x.outdated || x.LastIndex > 0) {
			rejected[x.Name] = true
			fix := "To add that server to this cluster, stop it and move its data directory aside, which may hold another cluster's only data."
			if x.outdated {
				fix = "Upgrade that server."
			}
			err := problem.WithAdvice(errors.New(x.rejection), fix)
			s.Node.Problems.Report(problem.ServerRejected, x.Name, err, "server", x.ID, "address", x.Address, "fix", fix)
		}
	}
	for name := range before {
		if !rejected[name] {
			s.Node.Problems.Report(problem.ServerRejected, name, nil)
		}
	}
	return rejected
}

// applyAll applies changes until one fails, and reports whether any succeeded.
func (s *Service) applyAll(ctx context.Context, changes []change) (changed bool) {
	log := s.Node.Log
	for _, c := range changes {
		if c.action == removeServer && c.server.Status == failedStatus && s.followsLeader(ctx, c.server) {
			continue
		}
		attrs := []any{"server", c.server.ID, "name", c.server.Name, "address", c.server.Address, "reason", c.reason}
		if c.dropsVoter() && !s.canCommitWithout(ctx, c.server.ID) {
			log.Debug("postponing a change of the Raft cluster, because the other voters could not commit it", append(attrs, "action", string(c.action))...)
			continue
		}
		if err := s.apply(ctx, c); err != nil {
			if ctx.Err() == nil && rpc.CodeOf(err) != rpc.NoLeader {
				log.Warn("failed to "+string(c.action)+" a server", append(attrs, "error", err)...)
			}
			return changed
		}
		log.Info("autopilot changed the Raft cluster", append(attrs, "action", string(c.action))...)
		changed = true
	}
	return changed
}

// followsLeader reports whether a server responds and has recent leader contact, so that it is not dead whatever gossip says.
func (s *Service) followsLeader(ctx context.Context, x *ServerState) bool {
	_, follows := s.followerStats(ctx, x)
	return follows
}

// followerStats queries a server's log position, and reports whether it responds and has recent leader contact.
func (s *Service) followerStats(ctx context.Context, x *ServerState) (stats raftstore.LogStats, follows bool) {
	if s.FetchStats == nil {
		return stats, false
	}
	ctx, cancel := context.WithTimeout(ctx, maxInterval)
	defer cancel()
	stats, err := s.FetchStats(ctx, x.Member)
	return stats, err == nil && stats.LastContact >= 0 && stats.LastContact < s.Node.HeartbeatTimeout
}

// apply executes one change.
func (s *Service) apply(ctx context.Context, c change) error {
	ctx, cancel := context.WithTimeout(ctx, changeTimeout)
	defer cancel()
	x := c.server
	switch c.action {
	case addServer:
		return s.Features.Admit(x.ID, func() error { return s.Node.AddNonVoter(ctx, x.ID, x.Address) })
	case promoteServer:
		return s.Node.AddVoter(ctx, x.ID, x.configured)
	case moveServer:
		x.configured = x.Address
		if x.Votes() {
			return s.Node.MoveVoter(ctx, x.ID, x.Address)
		}
		return s.Node.AddNonVoter(ctx, x.ID, x.Address)
	case demoteServer:
		return s.Node.Demote(ctx, x.ID)
	case transferLeader:
		return s.Node.Transfer(ctx, raftstore.Peer{ID: x.ID})
	}
	if err := s.Node.Remove(ctx, x.ID); err != nil {
		return err
	}
	if s.ForceLeave != nil && x.Status != leftStatus {
		s.ForceLeave(x.Member)
	}
	return nil
}

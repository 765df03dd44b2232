package server

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"lictor/agent/router"
	"lictor/gossip"
	"lictor/internal/rpc"
	"lictor/internal/state"
	"lictor/raftstore"
)

// quorumStatusTTL is how long it is remembered which voters answer.
const quorumStatusTTL = time.Second

// quorumStatus caches which voters are reachable, to explain why there is no leader.
type quorumStatus struct {
	*Deps
	node     *raftstore.Node
	route    *router.Router
	services *services

	turn chan struct{} // of capacity one: full while somebody reads what follows or asks the voters (a mutex is not held over calls)
	at   time.Time
	text string
}

// explainNoLeader tells who waits for an answer, if there was none for want of a leader, what stands in the way.
func (s *Server) explainNoLeader(ctx context.Context, err error) error {
	if !router.IsNoLeader(err) || ctx.Err() != nil || s.Router.Removed.Load() {
		return err
	}
	return s.Quorum.noLeaderError()
}

// noLeaderError is the error of a call for which there is no leader: Consul's text, and then what stands in the way.
func (q *quorumStatus) noLeaderError() error {
	text := q.Describe()
	if text == "" {
		return state.ErrNoLeader
	}
	return rpc.Errorf(rpc.NoLeader, "%s (%s)", state.ErrNoLeader, text)
}

// Describe tells which voters are known, where, and which of them answer; "" where this server is alone.
func (q *quorumStatus) Describe() string {
	q.turn <- struct{}{}
	defer func() { <-q.turn }()
	if time.Since(q.at) > quorumStatusTTL {
		q.text, q.at = q.pollVoters(), time.Now()
	}
	return q.text
}

// pollVoters asks all voters at once.
func (q *quorumStatus) pollVoters() string {
	servers, _, err := q.node.Servers()
	if err != nil {
		return ""
	}
	voters := slices.DeleteFunc(servers, func(v raftstore.Server) bool { return !v.Voter })
	if len(voters) == 0 {
		if expect := q.Cfg.Server.BootstrapExpect; expect > 1 {
			return fmt.Sprintf("no voters yet: %d of bootstrap_expect = %d servers are known", len(q.founders()), expect)
		}
		return "no voters yet: this server has not joined a cluster"
	}
	if len(voters) == 1 && voters[0].ID == q.NodeID {
		return ""
	}
	ctx, cancel := context.WithTimeout(q.Ctx, quorumStatusTTL)
	defer cancel()
	said := make([]string, len(voters))
	var all sync.WaitGroup
	for i, v := range voters {
		all.Go(func() { said[i] = q.describeVoter(ctx, v) })
	}
	all.Wait()
	return "voters: " + strings.Join(said, ", ")
}

// founders are the living servers that may found a cluster: read replicas never vote.
func (d *Deps) founders() []gossip.Member {
	return slices.DeleteFunc(d.LAN.Members(), func(m gossip.Member) bool { return !router.IsLiveServer(m) || m.Meta.ReadReplica })
}

func (q *quorumStatus) describeVoter(ctx context.Context, v raftstore.Server) string {
	name, t := q.services.raft.NameOf(v.ID), rpc.Target{ID: v.ID, Address: v.Address}
	if known, ok := q.route.Servers.Find(v.ID); ok {
		t = known
	}
	if name == "" {
		name = v.ID
	}
	if v.ID == q.NodeID {
		return fmt.Sprintf("%s at %s is this server", name, t.Address)
	}
	if _, err := logStats(ctx, q.route, t); err != nil {
		return fmt.Sprintf("%s at %s does not answer", name, t.Address)
	}
	return fmt.Sprintf("%s at %s answers", name, t.Address)
}

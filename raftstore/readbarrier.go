package raftstore

//go:generate go tool msgp -o readbarrier_gen.go -tests=false -io=false

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"lictor/internal/acl"
	"lictor/internal/foundation/coalesce"
	"lictor/internal/rpc"
	"lictor/internal/state"
)

// ReadIndexMethod fetches the read index from the leader. A follower serves a read once it has applied the log up to that index.
var ReadIndexMethod = rpc.Method[ReadIndex, ReadPoint]{Name: "Raft.ReadIndex", Idempotent: true, ServersOnly: true, ReadOnly: true,
	BeforeRestore: true}

// ReadIndex is the request of ReadIndexMethod.
type ReadIndex struct {
	Consistent bool   // verify the leadership with a quorum instead of relying on the lease
	Sender     string `msg:"Asker"` // ID of the requesting server; "" for a local read
	Term       uint64 // the sender's term, read after its waiting reads arrived
	Address    string // the sender's advertised address, to detect a clone
}

// A ReadPoint is the response of ReadIndexMethod. The state at Index includes every write that was acknowledged, and everything
// that was read on any server, before the request. Index is therefore the leader's commit index and not its applied index: a
// follower may apply an entry before the leader does.
type ReadPoint struct {
	Index uint64
	Term  uint64 // of the entry and of the leader
}

// ReadIndex serves ReadIndexMethod. It requires no ACL permission.
func (s *Service) ReadIndex(ctx context.Context, _ acl.Authorizer, r *ReadIndex) (ReadPoint, error) {
	return s.Node.reads.readIndex(ctx, *r)
}

// ReadBarrier implements state.Log, without waiting for an election.
// A stalled server does not wait for entries that it lacks, and returns state.ErrStalled.
func (n *Node) ReadBarrier(ctx context.Context, opts state.ReadOptions) (state.ReadMeta, error) {
	switch s := n.Status(); s.Decide(Need{Use: UseRead, ReadOptions: opts}) {
	case Serve:
		return s.Meta(), nil
	case Refuse:
		return state.ReadMeta{}, s.Refusal()
	}
	r := ReadIndex{Consistent: opts.Consistency == state.Consistent}
	if r.Consistent {
		defer n.timers.consistentRead.Since(time.Now())
	}
	point, err := n.reads.readIndex(ctx, r)
	if errors.Is(err, state.ErrNoLeader) {
		point, err = n.reads.queryLeader(ctx, r)
	}
	if err != nil {
		return state.ReadMeta{}, err
	}
	if err := n.reads.awaitApplied(ctx, point.Index); err != nil {
		return state.ReadMeta{}, err
	}
	if !n.reads.replayed.Load() {
		n.reads.replayed.Store(true)
	}
	return state.ReadMeta{KnownLeader: true, Refreshed: opts.Consistency == state.Stale}, nil
}

// A readBarrier makes reads linearizable, on the leader and on followers.
type readBarrier struct {
	node                         *Node
	leaderChecks                 coalesce.Group[uint64]    // coalesces verifyLeader, and yields the verified term
	requests, consistentRequests coalesce.Group[ReadPoint] // coalesce RPCs to the leader
	heartbeats                   heartbeatScheduler
	replayed                     atomic.Bool               // see Status.Replayed
	polled                       atomic.Pointer[ReadPoint] // see commitPolled
}

// readIndex returns the read index. It fails with state.ErrNoLeader on a follower.
func (b *readBarrier) readIndex(ctx context.Context, r ReadIndex) (ReadPoint, error) {
	n := b.node
	if !n.IsLeader() {
		if n.raft.State() == raft.Leader && !n.stall.stalled() {
			n.lead.await(ctx, n.raft.CurrentTerm())
		}
		if !n.IsLeader() {
			return ReadPoint{}, state.ErrNoLeader
		}
	}
	if r.Consistent {
		n.timers.verified.Inc()
	}
	term := n.lead.caughtUp.Load()
	committed := n.raft.CommitIndex()
	index := n.store.Observer.LastFSMIndex(committed)
	if applied := n.applied.Index(); applied > committed { // the leader serves a restored snapshot before that is committed
		index = applied
	}
	switch {
	case n.store.Membership().IsOnlyVoter(raft.ServerID(n.ID)): // no other server can lead
	case !r.Consistent && n.lease.holds(term):
	case b.senderCompletesQuorum(r, term):
	default:
		verified, err := b.leaderChecks.Do(ctx, func(context.Context) (uint64, error) { return term, b.verifyLeader(term) })
		if err != nil {
			return ReadPoint{}, err
		}
		if verified != term { // the check was another caller's, and a different leader may have committed beyond index
			return ReadPoint{}, state.ErrNoLeader
		}
	}
	return ReadPoint{Index: index, Term: term}, nil
}

// senderCompletesQuorum reports whether the sender and this server form a quorum, so that no heartbeat round is needed. A voter
// enters a later term before it helps to elect that term's leader. If neither server had done so when the reads arrived, no later
// leader can have acknowledged a write before them.
func (b *readBarrier) senderCompletesQuorum(r ReadIndex, term uint64) bool {
	n := b.node
	members := n.store.Membership()
	return r.Term == term && members.Quorum() == 2 && r.Sender != n.ID &&
		n.trans.clones.confirmed(raft.ServerID(r.Sender), r.Address, term) &&
		members.IsVoter(raft.ServerID(r.Sender)) && members.IsVoter(raft.ServerID(n.ID)) && n.isLeaderIn(term)
}

// verifyLeader blocks until a quorum has accepted requests of this term that were sent after the call.
func (b *readBarrier) verifyLeader(term uint64) error {
	n := b.node
	if !n.enter() {
		return state.ErrNoLeader
	}
	defer n.inFlight.Done()
	ctx, cancel := context.WithTimeout(n.ctx, n.HeartbeatTimeout)
	defer cancel()
	now := time.Now()
	for _, voter := range n.store.Membership().Voters {
		if voter != raft.ServerID(n.ID) {
			b.heartbeats.schedule(voter, func() { b.heartbeat(voter, term) })
		}
	}
	if !n.lease.await(ctx, term, now, func() bool { return n.isLeaderIn(term) }) {
		return state.ErrNoLeader
	}
	return nil
}

// heartbeat sends one heartbeat. The transport records the result in the lease.
func (b *readBarrier) heartbeat(to raft.ServerID, term uint64) {
	args := &raft.AppendEntriesRequest{RPCHeader: b.node.trans.header(), Term: term}
	if err := b.node.trans.AppendEntries(to, "", args, &raft.AppendEntriesResponse{}); err != nil {
		b.node.Log.Debug("heartbeat to voter failed", "id", to, "error", err)
	}
}

// A heartbeatScheduler keeps at most one heartbeat in flight to each voter.
type heartbeatScheduler struct {
	mu       sync.Mutex             // guards inFlight
	inFlight map[raft.ServerID]bool // true if another heartbeat must follow
	group    *sync.WaitGroup
}

// schedule calls send at once, or after the voter's in-flight heartbeat has completed. It does not block.
func (s *heartbeatScheduler) schedule(voter raft.ServerID, send func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if _, busy := s.inFlight[voter]; busy {
		s.inFlight[voter] = true
		return
	}
	if s.inFlight == nil {
		s.inFlight = map[raft.ServerID]bool{}
	}
	s.inFlight[voter] = false
	s.group.Go(func() {
		for again := true; again; {
			send()
			s.mu.Lock()
			if again = s.inFlight[voter]; again {
				s.inFlight[voter] = false
			} else {
				delete(s.inFlight, voter)
			}
			s.mu.Unlock()
		}
	})
}

// queryLeader fetches the read index from the leader. Concurrent callers share one RPC.
func (b *readBarrier) queryLeader(ctx context.Context, r ReadIndex) (ReadPoint, error) {
	n := b.node
	if !b.canQueryLeader() {
		return ReadPoint{}, state.ErrNoLeader
	}
	group := &b.requests
	if r.Consistent {
		group = &b.consistentRequests
	}
	point, err := group.Do(ctx, func(callers context.Context) (ReadPoint, error) {
		ctx, cancel := context.WithTimeout(n.ctx, n.HeartbeatTimeout)
		defer cancel()
		point, err := b.fetchReadIndex(ctx, r.Consistent)
		if err == nil {
			defer context.AfterFunc(callers, cancel)() // the disk may be slower than the callers' deadlines
			b.advanceCommit(ctx, point)
		}
		return point, err
	})
	if err != nil && ctx.Err() == nil {
		n.Log.Debug("failed to get the read index from the leader", "error", err)
		return ReadPoint{}, state.ErrNoLeader
	}
	return point, err
}

func (b *readBarrier) canQueryLeader() bool {
	_, leader := b.node.raft.LeaderWithID()
	return b.node.FetchReadIndex != nil && leader != "" && string(leader) != b.node.ID
}

// fetchReadIndex makes one RPC to the leader. Its response also shows how old the local state is.
func (b *readBarrier) fetchReadIndex(ctx context.Context, consistent bool) (ReadPoint, error) {
	n, sent := b.node, time.Now()
	point, err := n.FetchReadIndex(ctx, ReadIndex{Consistent: consistent, Sender: n.ID, Term: n.raft.CurrentTerm(), Address: n.Advertise.String()})
	if err == nil {
		n.stall.confirm(commitPoint{point.Index, sent})
	}
	return point, err
}

// advanceCommit waits until the entry at upTo is stored, and then tells Raft that it is committed. It gives up if ctx ends
// or this server stalls.
func (b *readBarrier) advanceCommit(ctx context.Context, upTo ReadPoint) {
	n := b.node
	stalled := n.stall.serving.context().Done()
	for {
		applied, appliedChanged := n.applied.Poll(upTo.Index)
		stored, storedChanged := n.store.Observer.Stored.Poll(upTo.Index)
		if applied || stored {
			break
		}
		select {
		case <-appliedChanged:
		case <-storedChanged:
		case <-stalled:
			return
		case <-ctx.Done():
			return
		}
	}
	if n.applied.Index() < upTo.Index {
		n.trans.commit(ctx, upTo)
	}
}

// awaitApplied blocks until this server has applied the log up to an index.
func (b *readBarrier) awaitApplied(ctx context.Context, index uint64) error {
	n := b.node
	applied, members := n.applied.Index(), n.store.Membership()
	_, member := members.Find(raft.ServerID(n.ID))
	if applied >= index || member && len(members.Servers) == 1 && applied >= members.Index {
		return nil // the only peer has acknowledged and served nothing that it has not applied
	}
	waitCtx, cancel := context.WithTimeout(ctx, catchUpTimeout)
	defer cancel()
	err := n.awaitIndex(waitCtx, index)
	if errors.Is(err, context.DeadlineExceeded) && ctx.Err() == nil {
		return state.ErrNoLeader
	}
	return err
}

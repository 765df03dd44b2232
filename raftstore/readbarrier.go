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
	"lictor/internal/coalesce"
	"lictor/internal/rpc"
	"lictor/internal/state"
)

// ReadIndexMethod asks the leader from where on a read is fresh. A follower answers reads itself once it has applied
// the log up to there.
var ReadIndexMethod = rpc.Method[ReadIndex, ReadPoint]{Name: "Raft.ReadIndex", Repeatable: true, Servers: true}

// A ReadIndex is the question of ReadIndexMethod.
type ReadIndex struct {
	Consistent bool   // after the leader has made sure that it still leads; else under its lease
	Asker      string // the id of the server that asks; "" if it is nobody's word
	Term       uint64 // the newest one that Asker knew after those had come for whom it asks
	Address    string // that Asker advertises, which tells it from a clone; "" from a legacy server
}

// A ReadPoint is the answer: who has applied the log up to Index sees every write that was acknowledged before the question,
// and all that a reader of any server can have seen before it. It is the newest committed entry, and not the newest one
// that the leader has applied: a follower may have heard of the commit and have applied it before the leader does.
type ReadPoint struct {
	Index uint64
	Term  uint64 // of the entry and of the leader
}

// ReadIndex answers from where on a read is fresh. Anybody may ask.
func (s *Service) ReadIndex(ctx context.Context, _ acl.Authorizer, r *ReadIndex) (ReadPoint, error) {
	return s.Node.reads.readIndex(ctx, *r)
}

// Fresh implements state.Log.
func (n *Node) Fresh(ctx context.Context, opts state.ReadOptions) (state.ReadMeta, error) {
	if opts.Consistency == state.Stale && n.Replayed() {
		if meta := n.Contact(); opts.MaxStale <= 0 || meta.LastContact <= opts.MaxStale {
			return meta, nil
		}
	}
	r := ReadIndex{Consistent: opts.Consistency == state.Consistent}
	if r.Consistent {
		defer n.times.fresh.Since(time.Now())
	}
	from, err := n.reads.readIndex(ctx, r)
	if errors.Is(err, state.ErrNoLeader) {
		from, err = n.reads.queryLeader(ctx, r)
	}
	if err != nil {
		return state.ReadMeta{}, err
	}
	if err := n.reads.awaitApplied(ctx, from.Index); err != nil {
		return state.ReadMeta{}, err
	}
	if !n.Replayed() {
		n.reads.replayed.Store(true)
	}
	return state.ReadMeta{KnownLeader: true, Refreshed: opts.Consistency == state.Stale}, nil
}

// A readBarrier makes reads linearizable, on the leader and on followers.
type readBarrier struct {
	node                         *Node
	proofs                       coalesce.Group[bool]      // leadership checks
	requests, consistentRequests coalesce.Group[ReadPoint] // to the leader
	canvass                      canvass
	replayed                     atomic.Bool // see Node.Replayed
}

// readIndex is ReadIndex, by the leader.
func (b *readBarrier) readIndex(ctx context.Context, r ReadIndex) (ReadPoint, error) {
	n := b.node
	if !n.Leads() {
		if n.raft.State() == raft.Leader {
			n.lead.await(ctx, n.raft.CurrentTerm())
		}
		if !n.Leads() {
			return ReadPoint{}, state.ErrNoLeader
		}
	}
	if r.Consistent {
		n.times.verified.Inc()
	}
	term := n.lead.caughtUp.Load()
	index := n.store.Observer.LastFSMIndex(n.raft.CommitIndex())
	switch {
	case n.store.Membership().IsOnlyVoter(raft.ServerID(n.ID)): // nobody else can lead
	case !r.Consistent && n.lease.holds(term):
	case b.vouched(r, term):
	default:
		if _, err := b.proofs.Do(ctx, func(context.Context) (bool, error) { return true, b.verifyLeader(term) }); err != nil {
			return ReadPoint{}, err
		}
	}
	return ReadPoint{Index: index, Term: term}, nil
}

// vouched tells whether who asks and this server are a quorum, so that nobody else has to be asked whether this server leads. A
// voter knows of a later term before it helps to elect a leader of it. So if neither of the two knew one when the reads had come for
// which it is asked, no later leader can have acknowledged anything before them.
func (b *readBarrier) vouched(r ReadIndex, term uint64) bool {
	n := b.node
	members := n.store.Membership()
	return r.Term == term && members.Quorum() == 2 && r.Asker != n.ID &&
		(r.Address == "" || n.trans.clones.confirmed(raft.ServerID(r.Asker), r.Address, term)) &&
		members.IsVoter(raft.ServerID(r.Asker)) && members.IsVoter(raft.ServerID(n.ID)) && n.leadsIn(term)
}

// verifyLeader blocks until a quorum has agreed, from now on, that this server leads in this term.
func (b *readBarrier) verifyLeader(term uint64) error {
	n := b.node
	if !n.enter() {
		return state.ErrNoLeader
	}
	defer n.asks.Done()
	ctx, cancel := context.WithTimeout(n.ctx, n.HeartbeatTimeout)
	defer cancel()
	now := time.Now()
	for _, voter := range n.store.Membership().Voters {
		if voter != raft.ServerID(n.ID) {
			b.canvass.ask(voter, func() { b.heartbeat(voter, term) })
		}
	}
	if !n.lease.await(ctx, term, now, func() bool { return n.leadsIn(term) }) {
		return state.ErrNoLeader
	}
	return nil
}

// heartbeat sends one heartbeat, which the transport notes.
func (b *readBarrier) heartbeat(to raft.ServerID, term uint64) {
	args := &raft.AppendEntriesRequest{RPCHeader: b.node.trans.header(), Term: term}
	if err := b.node.trans.AppendEntries(to, "", args, &raft.AppendEntriesResponse{}); err != nil {
		b.node.Log.Debug("heartbeat to voter failed", "id", to, "error", err)
	}
}

// A canvass has at most one question to each voter under way.
type canvass struct {
	mu    sync.Mutex             // guards asked
	asked map[raft.ServerID]bool // under way; true if it has to be asked once more
	group *sync.WaitGroup
}

// ask sees to it that a voter is asked from now on: at once, or as soon as the question to it that is under way has
// ended. It does not block.
func (c *canvass) ask(voter raft.ServerID, question func()) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if _, under := c.asked[voter]; under {
		c.asked[voter] = true
		return
	}
	if c.asked == nil {
		c.asked = map[raft.ServerID]bool{}
	}
	c.asked[voter] = false
	c.group.Go(func() {
		for again := true; again; {
			question()
			c.mu.Lock()
			if again = c.asked[voter]; again {
				c.asked[voter] = false
			} else {
				delete(c.asked, voter)
			}
			c.mu.Unlock()
		}
	})
}

// queryLeader is readIndex, by a follower. Those who ask at the same moment share one question.
func (b *readBarrier) queryLeader(ctx context.Context, r ReadIndex) (ReadPoint, error) {
	n := b.node
	if _, leader := n.raft.LeaderWithID(); n.AskLeader == nil || leader == "" || string(leader) == n.ID {
		return ReadPoint{}, state.ErrNoLeader
	}
	questions := &b.requests
	if r.Consistent {
		questions = &b.consistentRequests
	}
	from, err := questions.Do(ctx, func(context.Context) (ReadPoint, error) {
		ctx, cancel := context.WithTimeout(n.ctx, n.HeartbeatTimeout)
		defer cancel()
		from, err := n.AskLeader(ctx, ReadIndex{Consistent: r.Consistent, Asker: n.ID, Term: n.raft.CurrentTerm(), Address: n.Advertise.String()})
		if err == nil {
			b.hasten(ctx, from)
		}
		return from, err
	})
	if err != nil && ctx.Err() == nil {
		n.Log.Debug("failed to get the read index from the leader", "error", err)
		return ReadPoint{}, state.ErrNoLeader
	}
	return from, err
}

// hasten makes Raft apply the log up to there as soon as it has the entry.
func (b *readBarrier) hasten(ctx context.Context, upTo ReadPoint) {
	n := b.node
	for {
		applied, progress := n.applied.Poll(upTo.Index)
		stored, arrival := n.store.Observer.Stored.Poll(upTo.Index)
		if applied || stored {
			break
		}
		select {
		case <-progress:
		case <-arrival:
		case <-ctx.Done():
			return
		}
	}
	if n.applied.Index() < upTo.Index {
		n.trans.commit(upTo)
	}
}

// awaitApplied blocks until this server has applied the log up to an index.
func (b *readBarrier) awaitApplied(ctx context.Context, index uint64) error {
	n := b.node
	applied, members := n.applied.Index(), n.store.Membership()
	_, member := members.Find(raft.ServerID(n.ID))
	if applied >= index || member && len(members.Servers) == 1 && applied >= members.Index {
		return nil // a server that has been alone since then has acknowledged and shown nothing but what it has applied
	}
	limit, cancel := context.WithTimeout(ctx, catchUpTimeout)
	defer cancel()
	if err := n.applied.Await(limit, index); err != nil {
		if ctx.Err() != nil {
			return ctx.Err()
		}
		return state.ErrNoLeader
	}
	return nil
}

package raftstore

//go:generate go tool msgp -o fresh_gen.go -tests=false -io=false

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"lictor/internal/acl"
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
	return s.Node.readIndex(ctx, *r)
}

// Fresh implements state.Log.
func (n *Node) Fresh(ctx context.Context, opts state.ReadOptions) (state.ReadMeta, error) {
	if opts.Consistency == state.Stale {
		if meta, ok := n.stale(opts.MaxStale); ok {
			return meta, nil
		}
	}
	r := ReadIndex{Consistent: opts.Consistency == state.Consistent}
	if r.Consistent {
		defer n.times.fresh.Since(time.Now())
	}
	from, err := n.readIndex(ctx, r)
	if errors.Is(err, state.ErrNoLeader) {
		from, err = n.askLeader(ctx, r)
	}
	if err != nil {
		return state.ReadMeta{}, err
	}
	if err := n.caughtUp(ctx, from.Index); err != nil {
		return state.ReadMeta{}, err
	}
	return state.ReadMeta{KnownLeader: true, Refreshed: opts.Consistency == state.Stale}, nil
}

// readIndex is ReadIndex, by the leader.
func (n *Node) readIndex(ctx context.Context, r ReadIndex) (ReadPoint, error) {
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
	case n.vouched(r, term):
	default:
		if _, err := n.proofs.join(ctx, func() (bool, error) { return true, n.prove(term) }); err != nil {
			return ReadPoint{}, err
		}
	}
	return ReadPoint{Index: index, Term: term}, nil
}

// vouched tells whether who asks and this server are a quorum, so that nobody else has to be asked whether this server leads. A
// voter knows of a later term before it helps to elect a leader of it. So if neither of the two knew one when the reads had come for
// which it is asked, no later leader can have acknowledged anything before them.
func (n *Node) vouched(r ReadIndex, term uint64) bool {
	members := n.store.Membership()
	return r.Term == term && members.Quorum() == 2 && r.Asker != n.ID &&
		(r.Address == "" || n.trans.clones.confirmed(raft.ServerID(r.Asker), r.Address, term)) &&
		members.IsVoter(raft.ServerID(r.Asker)) && members.IsVoter(raft.ServerID(n.ID)) && n.leadsIn(term)
}

// prove blocks until a quorum has agreed, from now on, that this server leads in this term.
func (n *Node) prove(term uint64) error {
	if !n.enter() {
		return state.ErrNoLeader
	}
	defer n.asks.Done()
	ctx, cancel := context.WithTimeout(n.ctx, n.HeartbeatTimeout)
	defer cancel()
	now := time.Now()
	for _, voter := range n.store.Membership().Voters {
		if voter != raft.ServerID(n.ID) {
			n.canvass.ask(voter, func() { n.beat(voter, term) })
		}
	}
	if !n.lease.await(ctx, term, now, func() bool { return n.leadsIn(term) }) {
		return state.ErrNoLeader
	}
	return nil
}

// beat sends one heartbeat, which the transport notes.
func (n *Node) beat(to raft.ServerID, term uint64) {
	args := &raft.AppendEntriesRequest{RPCHeader: n.trans.header(), Term: term}
	if err := n.trans.AppendEntries(to, "", args, &raft.AppendEntriesResponse{}); err != nil {
		n.Log.Debug("heartbeat to voter failed", "id", to, "error", err)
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

// askLeader is readIndex, by a follower. Those who ask at the same moment share one question.
func (n *Node) askLeader(ctx context.Context, r ReadIndex) (ReadPoint, error) {
	if _, leader := n.raft.LeaderWithID(); n.AskLeader == nil || leader == "" || string(leader) == n.ID {
		return ReadPoint{}, state.ErrNoLeader
	}
	questions := &n.questions
	if r.Consistent {
		questions = &n.consistentQuestions
	}
	from, err := questions.join(ctx, func() (ReadPoint, error) {
		ctx, cancel := context.WithTimeout(n.ctx, n.HeartbeatTimeout)
		defer cancel()
		from, err := n.AskLeader(ctx, ReadIndex{Consistent: r.Consistent, Asker: n.ID, Term: n.raft.CurrentTerm(), Address: n.Advertise.String()})
		if err == nil {
			n.hasten(ctx, from)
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
func (n *Node) hasten(ctx context.Context, upTo ReadPoint) {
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

// caughtUp blocks until this server has applied the log up to an index.
func (n *Node) caughtUp(ctx context.Context, index uint64) error {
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

// stale tells how old an answer from what is here would be, and whether that is within a limit; 0 is none. What is too old has to
// be as fresh as a default read.
func (n *Node) stale(limit time.Duration) (meta state.ReadMeta, ok bool) {
	if n.Leads() {
		return state.ReadMeta{KnownLeader: true}, true
	}
	meta = state.ReadMeta{KnownLeader: n.raft.Leader() != ""}
	last := n.raft.LastContact()
	if !last.IsZero() {
		meta.LastContact = time.Since(last)
	}
	return meta, limit <= 0 || !last.IsZero() && meta.LastContact <= limit
}

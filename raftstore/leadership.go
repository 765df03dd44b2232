package raftstore

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"lictor/internal/foundation/retry"
	"lictor/internal/state"
)

// leadership tracks this server's own leadership.
type leadership struct {
	node     *Node
	elected  atomic.Uint64 // the latest term whose election this server won
	caughtUp atomic.Uint64 // the term in which this server leads and has applied all earlier entries, or 0
	ready    atomic.Bool   // set once Config.Lead has called ready

	diskStalled chan struct{} // see suspend

	handoverTerm uint64    // of the last attempt of handOver; used only by the goroutine of watch
	handoverTime time.Time // likewise

	mu      sync.Mutex    // guards changed
	changed chan struct{} // closed at the next change of caughtUp; nil without waiters
}

// setCaughtUp updates caughtUp and wakes waiters.
func (l *leadership) setCaughtUp(term uint64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.caughtUp.Store(term)
	if l.changed != nil {
		close(l.changed)
		l.changed = nil
	}
}

// catchUpTimeout limits how long a read waits for a server to catch up.
const catchUpTimeout = 2 * time.Second

// await blocks while a new leader catches up, which takes about fenceTime, so that a client whose write was just accepted does not
// get a no-leader error. It returns at the next change of caughtUp, or after catchUpTimeout.
func (l *leadership) await(ctx context.Context, term uint64) {
	l.mu.Lock()
	if l.caughtUp.Load() == term {
		l.mu.Unlock()
		return
	}
	if l.changed == nil {
		l.changed = make(chan struct{})
	}
	changed := l.changed
	l.mu.Unlock()
	timeout := time.NewTimer(catchUpTimeout)
	defer timeout.Stop()
	select {
	case <-changed:
	case <-timeout.C:
	case <-ctx.Done():
	}
}

// AwaitCatchUp blocks while this server is elected but has not applied the previous leader's writes, which takes at least
// as long as its fence. It returns state.ErrNoLeader if the wait fails, and nil at once on a follower.
func (n *Node) AwaitCatchUp(ctx context.Context) error {
	term := n.raft.CurrentTerm()
	if n.raft.State() != raft.Leader || n.lead.caughtUp.Load() == term {
		return nil
	}
	if n.lead.await(ctx, term); !n.IsLeader() {
		return state.ErrNoLeader
	}
	return nil
}

// beginRetryInterval is the delay between a new leader's attempts to write its Begin entry.
const beginRetryInterval = 10 * time.Millisecond

// writeBegin writes this term's Begin entry and blocks until it is applied.
func (l *leadership) writeBegin() error {
	n := l.node
	entry, err := n.codec.Encode(&Begin{Leader: n.ID})
	if err != nil {
		return err
	}
	return n.awaitFuture(func() raft.Future { return n.raft.Apply(entry, 0) })
}

// watch runs Config.Lead for each term in which this server is the leader, until Stop.
func (l *leadership) watch(leaderCh <-chan bool) {
	defer l.node.workers.Done()
	for {
		select {
		case isLeader := <-leaderCh:
			for isLeader && l.node.ctx.Err() == nil {
				isLeader = l.runTerm(leaderCh)
			}
		case <-l.node.ctx.Done():
			return
		}
	}
}

// suspend ends Config.Lead on a leader whose disk has stalled, and with it the streams to peered clusters. Raft would report the loss
// of the leadership only when the disk returns. A sole voter continues.
func (l *leadership) suspend() {
	if l.node.peers.isSoleVoter() {
		return
	}
	retry.Wake(l.diskStalled)
}

// runTerm catches up and then runs Config.Lead, until the leadership is lost or suspended. It reports whether the caller must call
// it again, because this server has been re-elected or may still be the leader. After a suspension, that call blocks until the disk returns.
func (l *leadership) runTerm(leaderCh <-chan bool) (again bool) {
	n := l.node
	ctx, cancel := context.WithCancel(n.ctx)
	ended := make(chan struct{})
	term := n.raft.CurrentTerm()
	go func() { // awaitTermEnd waits for it
		defer close(ended)
		n.timers.barriers.Inc()
		start := time.Now()
		for l.writeBegin() != nil {
			if !n.sleep(beginRetryInterval) || ctx.Err() != nil || n.raft.State() != raft.Leader {
				return
			}
		}
		n.timers.barrier.Since(start)
		n.reads.replayed.Store(true)
		l.setCaughtUp(term)
		if n.Lead != nil {
			n.Lead(ctx, func() { l.ready.Store(true) })
		} else {
			l.ready.Store(true)
		}
	}()
	suspended := false
	for lost := false; !lost && !suspended; {
		select {
		case <-l.diskStalled:
			suspended = n.store.Disk.Stalled.Load() // the signal may be from an earlier term
		case isLeader := <-leaderCh:
			lost = !isLeader
		case <-n.ctx.Done():
			lost = true
		}
	}
	l.relinquish(term)
	cancel()
	again = l.awaitTermEnd(ended, leaderCh, suspended)
	l.setCaughtUp(0) // the goroutine may have set it meanwhile
	l.ready.Store(false)
	return again
}

// relinquish stops serving reads as the leader of term.
func (l *leadership) relinquish(term uint64) {
	n := l.node
	l.setCaughtUp(0)
	n.lease.leadershipLost()
	if n.disk.recentFailure() != nil {
		n.transfer.resign(term)
	}
}

// observe records a won election. As the filter of a raft.Observer it runs on Raft's main goroutine, so it also sees a
// leadership that ends at the first write.
func (l *leadership) observe(*raft.Observation) bool {
	if term := l.node.raft.CurrentTerm(); l.node.isLeaderIn(term) {
		l.elected.Store(term)
	}
	return false
}

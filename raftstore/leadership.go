package raftstore

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"lictor/internal/state"
)

// leadership is what is known of this server's own.
type leadership struct {
	node     *Node
	elected  atomic.Uint64 // the latest term whose election this server won
	caughtUp atomic.Uint64 // the term in which it leads and has applied all that was committed before; 0 is none
	ready    atomic.Bool   // leads, and Lead has called ready

	mu      sync.Mutex    // guards changed
	changed chan struct{} // closed at the next change of caughtUp; nil if nobody waits
}

// set changes caughtUp and wakes who waits for that.
func (l *leadership) set(term uint64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.caughtUp.Store(term)
	if l.changed != nil {
		close(l.changed)
		l.changed = nil
	}
}

// catchUpTimeout bounds how long a read waits for a new leader to catch up.
const catchUpTimeout = 2 * time.Second

// await blocks while a new leader catches up, which takes it about fenceTime: somebody who has just been told
// that his write was accepted is not told then that there is no leader. It returns at the next change.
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
	limit := time.NewTimer(catchUpTimeout)
	defer limit.Stop()
	select {
	case <-changed:
	case <-limit.C:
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
	if n.lead.await(ctx, term); !n.Leads() {
		return state.ErrNoLeader
	}
	return nil
}

// beginPause is how long a new leader waits before it tries again to write its first entry.
const beginPause = 10 * time.Millisecond

// begin writes the first entry of this server's leadership, and blocks until it is applied.
func (l *leadership) begin() error {
	n := l.node
	entry, err := n.codec.Encode(&Begin{Leader: n.ID})
	if err != nil {
		return err
	}
	return n.ask(func() raft.Future { return n.raft.Apply(entry, 0) })
}

// watch starts and ends Lead as leadership comes and goes. Stop ends it.
func (l *leadership) watch(led <-chan bool) {
	defer l.node.done.Done()
	for {
		select {
		case leads := <-led:
			if leads {
				l.runTerm(led)
			}
		case <-l.node.ctx.Done():
			return
		}
	}
}

// runTerm runs Lead until the leadership is lost.
func (l *leadership) runTerm(led <-chan bool) {
	n := l.node
	ctx, cancel := context.WithCancel(n.ctx)
	var duties sync.WaitGroup
	term := n.raft.CurrentTerm()
	duties.Go(func() {
		n.times.begun.Inc()
		begun := time.Now()
		for l.begin() != nil {
			if !n.sleep(beginPause) || ctx.Err() != nil || n.raft.State() != raft.Leader {
				return
			}
		}
		n.times.barrier.Since(begun)
		n.reads.replayed.Store(true)
		l.set(term)
		if n.Lead != nil {
			n.Lead(ctx, func() { l.ready.Store(true) })
		} else {
			l.ready.Store(true)
		}
	})
	for lost := false; !lost; {
		select {
		case leads := <-led:
			lost = !leads
		case <-n.ctx.Done():
			lost = true
		}
	}
	l.set(0)
	n.lease.lost()
	if n.disk.recentFailure() != nil {
		n.transfer.resign(term)
	}
	cancel()
	duties.Wait()
	l.set(0) // the duties may have caught up just then
	l.ready.Store(false)
}

// observe records a won election. As the filter of a raft.Observer it runs on Raft's main goroutine, so it also sees a
// leadership that ends at the first write.
func (l *leadership) observe(*raft.Observation) bool {
	if term := l.node.raft.CurrentTerm(); l.node.leadsIn(term) {
		l.elected.Store(term)
	}
	return false
}

package raftstore

import (
	"errors"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"lictor/internal/foundation/retry"
)

// Retention controls snapshots and log compaction. Zero numbers keep their current values.
type Retention struct {
	Threshold uint64        // entries between snapshots
	Interval  time.Duration // how often Threshold is checked
	Trailing  uint64        // entries retained after a snapshot, for lagging followers
	Explicit  ExplicitRetention
}

// SetRetention applies new retention settings.
func (n *Node) SetRetention(r Retention) error {
	c := n.raft.ReloadableConfig()
	setIfNonZero(&c.SnapshotThreshold, r.Threshold)
	setIfNonZero(&c.SnapshotInterval, r.Interval)
	setIfNonZero(&c.TrailingLogs, r.Trailing)
	if err := n.raft.ReloadConfig(c); err != nil {
		return err
	}
	n.limiter.explicit.Store(&r.Explicit)
	return nil
}

const retentionInterval = time.Second // between checks of the followers and the disk budget

// A logRetainer postpones log compaction for followers that catch up from a snapshot, within a disk budget.
type logRetainer struct {
	node      *Node
	followers catchUps
	postponed atomic.Uint64 // the index up to which Raft asked to compact, or 0
	wake      chan struct{}
	budget    func(retained int64) int64
}

func newLogRetainer(n *Node) *logRetainer {
	return &logRetainer{
		node: n, followers: catchUps{node: n, byID: map[raft.ServerID]*catchUp{}}, wake: make(chan struct{}, 1), budget: n.store.RetentionBudget,
	}
}

func (r *logRetainer) notify() { retry.Wake(r.wake) }

// run expires catch-ups and compacts the log until Stop. It does not wait for the next snapshot, which may not fit on the disk.
func (r *logRetainer) run() {
	for {
		select {
		case <-r.wake:
		case <-r.node.ctx.Done():
			return
		}
		if !r.node.sleep(retentionInterval) {
			return
		}
		first, _ := r.node.store.Logs.FirstIndex() // timeouts also apply while the log is unreadable
		active := r.followers.expire(first)
		if target := r.postponed.Load(); target != 0 {
			done, err := r.compact(target)
			if err != nil {
				r.node.Log.Error("failed to compact the Raft log; the next snapshot retries", "error", err)
			}
			if done || err != nil {
				r.postponed.CompareAndSwap(target, 0)
			}
		}
		if active || r.postponed.Load() != 0 {
			r.notify()
		}
	}
}

// compact is release for a compaction that Raft asked for.
func (r *logRetainer) compact(target uint64) (done bool, err error) {
	n := r.node
	last, trailing := n.raft.LastIndex(), n.raft.ReloadableConfig().TrailingLogs // a reload may have raised it
	return r.release(min(target, last-min(last, trailing)))
}

// release deletes the entries up to target that no follower needs, and reports whether that was all of them.
func (r *logRetainer) release(target uint64) (done bool, err error) {
	n := r.node
	first, err := n.store.Logs.FirstIndex()
	if err != nil || first == 0 || first > target {
		return true, err
	}
	upTo := target
	for _, c := range r.followers.current() {
		if c.index <= target && c.index+1 >= first && r.fits(c.id, max(c.index, first), target) {
			upTo = min(upTo, c.index-1) // Raft reads the term of the follower's last entry
		}
	}
	return upTo == target, n.store.Compact(n.ctx, first, upTo)
}

// fits reports whether the entries that a follower needs are within the disk budget, and logs why not.
func (r *logRetainer) fits(id raft.ServerID, from, to uint64) bool {
	size := r.node.store.Sizes.Between(from, to)
	budget := r.budget(size)
	if size > budget {
		r.node.Log.Warn("Raft log retained for a follower exceeds the disk budget: free disk space, fix the follower's link or disk, or raise raft_trailing_logs",
			"follower", id, "bytes", size, "budget", budget)
	}
	return size <= budget
}

// A retainingLog passes Raft's compactions to the logRetainer while a follower catches up.
type retainingLog struct {
	deferringLog
	retainer *logRetainer
}

// DeleteRange implements raft.LogStore. It never postpones a truncation or a restore's deletion, which include the last entry.
func (l retainingLog) DeleteRange(from, to uint64) error {
	r := l.retainer
	if len(r.followers.current()) > 0 || (r.postponed.Load() != 0 && r.node.raft.State() == raft.Leader) {
		if last, err := l.LastIndex(); err == nil && to < last {
			r.postponed.Store(to)
			r.notify()
			return nil
		}
	}
	return l.deferringLog.DeleteRange(from, to)
}

// GetLog implements raft.LogStore. The log lacks the last entry of a restored or received snapshot, but Raft needs its term to
// continue from that snapshot once there is a newer one. GetLog returns it as a deferred entry, which loadChunk would refuse to
// send. Raft does not try, because the entry before it is missing.
func (l retainingLog) GetLog(index uint64, into *raft.Log) error {
	err := l.deferringLog.GetLog(index, into)
	if !errors.Is(err, raft.ErrLogNotFound) || index <= 1 {
		return err
	}
	for _, c := range l.retainer.followers.current() {
		if first, err := l.FirstIndex(); err == nil && c.index == index && first == index+1 {
			*into = raft.Log{Index: index, Term: c.logTerm, Type: raft.LogCommand}
			return nil
		}
	}
	return err
}

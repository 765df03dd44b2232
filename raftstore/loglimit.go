package raftstore

import (
	"context"
	"errors"
	"sync/atomic"
	"time"

	"lictor/internal/foundation/problem"
)

const (
	logCheckInterval = 5 * time.Second       // between checks of a log that grows slowly
	logRetryInterval = 10 * time.Second      // after a failed compaction
	reservePoll      = 20 * time.Millisecond // between checks by a write that waits for disk space
)

// ExplicitRetention records which retention settings the operator has configured. They take precedence over the log's size limit.
type ExplicitRetention struct {
	Threshold bool // the log's size causes no snapshot
	Interval  bool // it causes at most one per interval
	Trailing  bool // the trailing entries stay, whatever their size
}

var errExplicitRetention = errors.New("the disk is full, and raft_trailing_logs, raft_snapshot_threshold or raft_snapshot_interval " +
	"retains the log: lower or remove the setting and reload, or add disk space")

// A logLimiter compacts the log by size, where Raft counts only entries. At storage.Store.LogLimit it keeps the newer half.
//
// It also recovers a server that starts on a full disk. That must wait for a leader: the end of the log may be uncommitted.
type logLimiter struct {
	node     *Node
	explicit atomic.Pointer[ExplicitRetention]
	failing  atomic.Bool // the last compaction failed

	lastSnapshot time.Time // only run uses it
}

// run enforces the limit until Stop.
func (l *logLimiter) run() {
	n := l.node
	tick := time.NewTicker(logCheckInterval)
	defer tick.Stop()
	for {
		err := l.enforce()
		l.failing.Store(err != nil)
		n.Problems.Report(problem.RaftCompactionFailed, "", err)
		if err != nil && !n.sleep(logRetryInterval) {
			return
		}
		select {
		case <-tick.C:
		case <-n.store.Sizes.Grown:
		case <-n.ctx.Done():
			return
		}
	}
}

// enforce compacts the log if its committed entries exceed the limit.
func (l *logLimiter) enforce() error {
	n, sizes, explicit := l.node, l.node.store.Sizes, l.explicit.Load()
	last, committed := n.raft.LastIndex(), max(n.raft.CommitIndex(), n.applied.Index())
	limit := n.store.LogLimit(sizes.Between(0, last))
	if sizes.Between(0, committed) <= limit {
		return n.store.CheckRecoverable()
	}
	settings, full := n.raft.ReloadableConfig(), n.store.CheckReserve() != nil
	target := sizes.Cutoff(committed, limit/2)
	if explicit.Trailing {
		target = min(target, last-min(last, settings.TrailingLogs))
	}
	// Deleting what the last snapshot covers may make room for the next one.
	covered, err := l.release(target)
	if err != nil {
		return err
	}
	uncovered := sizes.Between(covered+1, target)
	allowed := !explicit.Threshold && (!explicit.Interval || time.Since(l.lastSnapshot) >= settings.SnapshotInterval)
	if allowed && (uncovered >= limit/4 || (full && uncovered > 0)) {
		return l.snapshot(target)
	}
	if *explicit != (ExplicitRetention{}) && n.store.CheckReserve() != nil {
		return errExplicitRetention
	}
	return nil
}

// snapshot takes a snapshot that covers a committed index, and compacts the log up to that index.
func (l *logLimiter) snapshot(target uint64) error {
	n := l.node
	if err := n.applied.Await(n.ctx, n.store.Observer.LastFSMIndex(target)); err != nil {
		return err
	}
	if err := n.Snapshot(); err != nil {
		return err
	}
	l.lastSnapshot = time.Now()
	_, err := l.release(target)
	return err
}

// release deletes the entries up to target that the latest snapshot covers, and returns that snapshot's index.
func (l *logLimiter) release(target uint64) (covered uint64, err error) {
	n := l.node
	if covered, err = n.store.Logs.SnapshotIndex(); err != nil {
		return 0, err
	}
	// A received snapshot can be ahead of the FSM, which still reads deferred entries from the log.
	_, err = n.retainer.release(min(target, covered, n.applied.Index()))
	return covered, err
}

// awaitSpace delays a write while a compaction may free the space for it, because a refused append ends the leadership.
// It waits for at most half the disk timeout.
func (l *logLimiter) awaitSpace(ctx context.Context) {
	n := l.node
	for waited := time.Duration(0); n.store.CheckReserve() != nil && !l.failing.Load() && waited < n.diskTimeout/2; waited += reservePoll {
		n.store.Sizes.Signal()
		if ctx.Err() != nil || !n.sleep(reservePoll) {
			return
		}
	}
}

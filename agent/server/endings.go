package server

import (
	"context"
	"log/slog"
	"strings"
	"sync"
	"time"

	"lictor/catalog"
	"lictor/internal/foundation/retry"
	"lictor/internal/session"
	"lictor/internal/state"
)

// maxEndings is the number of lines that an endingLog writes per second. It counts the rest.
const maxEndings = 20

// An endingLog logs why commands ended what no request named: sessions with locks, and the instances of renamed nodes. Raft's
// apply only queues the lines, and a leader task writes them. The zero value ignores all commands.
type endingLog struct {
	mu      sync.Mutex    // guards the fields below
	db      *state.DB     // nil unless this server leads, so that followers and log replay queue nothing
	wake    chan struct{} // capacity 1; signals that pending is not empty
	pending []ending
	omitted int
	index   uint64 // of the last command that was recorded
}

// An ending is a queued log line.
type ending struct {
	message string
	attrs   []any
}

// lead makes the log record commands, or with nil stops that.
func (l *endingLog) lead(db *state.DB) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.db, l.pending, l.omitted = db, nil, 0
	if l.wake == nil {
		l.wake = make(chan struct{}, 1)
	}
}

// record queues the endings of the current command, which is not committed yet. It never waits for the log.
func (l *endingLog) record(tx *state.Tx) {
	if len(tx.Events()) == 0 {
		return
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.db == nil || tx.Index() <= l.index { // a batch is applied again after a panic
		return
	}
	l.index = tx.Index()
	for _, event := range tx.Events() {
		switch e := event.(type) {
		case session.Invalidated:
			l.addSession(e)
		case catalog.NodeRemoved:
			before := l.db.ReadUnwatched()
			if old := catalog.FindNode(before, e.Node); old != nil {
				if n := catalog.FindNodeByID(tx, old.ID); n != nil && !strings.EqualFold(n.Node, old.Node) {
					l.add("deregistered a renamed node with its service instances", "node", old.Node,
						"reason", "its node ID was registered under the name "+n.Node, "count", count(catalog.InstancesOn(before, old.Node)))
				}
			}
		}
	}
}

// expired queues a session whose TTL ran out. Its command does not say so.
func (l *endingLog) expired(e session.Invalidated) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.addSession(e)
}

// addSession omits the session's ID, name and keys: the ID releases its locks, and a semaphore's key has it. The caller holds mu.
func (l *endingLog) addSession(e session.Invalidated) {
	if e.Reason != "" && len(e.Keys) > 0 {
		l.add("invalidated a session that held locks", "node", e.Node, "reason", e.Reason, "locks", len(e.Keys), "behavior", e.Behavior)
	}
}

func (l *endingLog) add(message string, attrs ...any) {
	if len(l.pending) == maxEndings {
		l.omitted++
		return
	}
	l.pending = append(l.pending, ending{message, attrs})
	retry.Wake(l.wake)
}

// run writes the queued lines once their commands are committed, until ctx is done. Call lead first.
func (l *endingLog) run(ctx context.Context, log *slog.Logger) {
	for {
		ended := false
		select {
		case <-l.wake:
		case <-ctx.Done():
			ended = true
		}
		l.mu.Lock()
		db, index, pending, omitted := l.db, l.index, l.pending, l.omitted
		l.pending, l.omitted = nil, 0
		l.mu.Unlock()
		for db.Applied() < index && ctx.Err() == nil {
			_ = retry.Sleep(ctx, 10*time.Millisecond)
		}
		for _, e := range pending {
			log.Info(e.message, e.attrs...)
		}
		if omitted > 0 {
			log.Info("omitted log lines about invalidated sessions and renamed nodes", "count", omitted)
		}
		if ended {
			return
		}
		_ = retry.Sleep(ctx, time.Second) // if ctx ends, the next round writes the remaining lines
	}
}

package raftstore

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"lictor/internal/state"
)

// checkpointMarker is the Leader of a Begin entry that asks every server to capture its state. Earlier releases apply the
// entry as an ordinary Begin, which changes nothing.
const checkpointMarker = "checkpoint"

// checkpointTTL limits how long an unclaimed checkpoint keeps old rows in memory.
const checkpointTTL = time.Minute

// lineageKey holds "SNAPSHOT-ID\nBUILD\nSERVER-ID\nLINEAGE" in raft.db: the lineage of a state that is rebuilt from that snapshot.
// A record about another snapshot, build or server, as in a copied directory, is ignored.
var lineageKey = []byte("SnapshotLineage")

// logLineage is the lineage of a state that was built from the first log entry on.
const logLineage = "log"

// A Checkpoint is a server's state at the index of a checkpoint entry.
type Checkpoint struct {
	State *state.Snapshot
	// Lineage names the starting point from which this server and build derived State: the empty state, a snapshot that another
	// server or build wrote, or a verified checkpoint. Servers with one build and one lineage have applied the log independently,
	// and must have equal states. A server with another lineage proves nothing: it may have copied a wrong state, or an earlier
	// release may have applied a part of the log differently.
	Lineage string
}

// checkpoints holds the latest checkpoint and tracks the lineage of the state. A nil *checkpoints does nothing.
type checkpoints struct {
	stable raft.StableStore
	build  string
	server string // ID
	log    *slog.Logger

	mu         sync.Mutex // guards the fields below
	lineage    string
	snapshotID string      // of the last snapshot that was written or restored, or ""
	index      uint64      // of the latest checkpoint since the last restore, or 0
	pending    *Checkpoint // nil once claimed or expired
	expiry     *time.Timer
}

func isCheckpoint(cmd state.Command) bool {
	begin, ok := cmd.(*Begin)
	return ok && begin.Leader == checkpointMarker
}

// capture replaces the checkpoint. It copies no rows.
func (c *checkpoints) capture(index uint64, db *state.DB) {
	if c == nil {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.index, c.pending = index, &Checkpoint{db.Snapshot(), c.lineage}
	if c.expiry != nil {
		c.expiry.Stop()
	}
	c.expiry = time.AfterFunc(checkpointTTL, func() { c.claim(index) })
}

// claim returns the checkpoint at index once, and nil otherwise.
func (c *checkpoints) claim(index uint64) *Checkpoint {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.index != index {
		return nil
	}
	claimed := c.pending
	c.pending = nil
	return claimed
}

// restored sets the lineage after a snapshot has replaced the state. checksum covers the snapshot's content.
func (c *checkpoints) restored(meta *raft.SnapshotMeta, checksum uint32) {
	if c == nil {
		return
	}
	record, err := c.stable.Get(lineageKey)
	lineage, own := strings.CutPrefix(string(record), c.recordPrefix(meta.ID))
	if err != nil || !own {
		lineage = fmt.Sprintf("snapshot-%d-%08x", meta.Index, checksum)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.lineage, c.snapshotID, c.index, c.pending = lineage, meta.ID, 0, nil
}

// lineageRecorder returns a function that persists the current lineage as that of a snapshot.
func (c *checkpoints) lineageRecorder() func(snapshotID string) {
	if c == nil {
		return func(string) {}
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	lineage := c.lineage
	return func(snapshotID string) {
		c.mu.Lock()
		c.snapshotID = snapshotID
		c.mu.Unlock()
		c.record(snapshotID, lineage)
	}
}

// record persists the lineage of a snapshot. Without the record, the snapshot starts a new lineage after a restart, which is safe.
func (c *checkpoints) record(snapshotID, lineage string) {
	if err := c.stable.Set(lineageKey, []byte(c.recordPrefix(snapshotID)+lineage)); err != nil {
		c.log.Warn("failed to persist the snapshot's lineage for replica verification", "error", err)
	}
}

func (c *checkpoints) recordPrefix(snapshotID string) string {
	return snapshotID + "\n" + c.build + "\n" + c.server + "\n"
}

// WriteCheckpoint appends a checkpoint entry to the log and returns its index. It works on the leader.
func (n *Node) WriteCheckpoint(ctx context.Context) (uint64, error) {
	index, err := n.Apply(ctx, &Begin{Leader: checkpointMarker})
	if err != nil {
		return 0, err
	}
	return index.(uint64), nil
}

// ClaimCheckpoint waits until the checkpoint entry at index is applied and returns its state. It succeeds once per checkpoint,
// and fails with state.ErrStalled instead of waiting during a stall.
func (n *Node) ClaimCheckpoint(ctx context.Context, index uint64) (*Checkpoint, error) {
	if err := n.awaitIndex(ctx, index); err != nil {
		return nil, fmt.Errorf("wait for log index %d: %w", index, err)
	}
	if c := n.checkpoints.claim(index); c != nil {
		return c, nil
	}
	return nil, errors.New("the checkpoint has expired or a snapshot has replaced it")
}

// AdoptLineage records that the checkpoint at index equals that of a server with the given lineage. It does nothing if a later
// checkpoint or a restore has happened since.
func (n *Node) AdoptLineage(index uint64, lineage string) {
	c := n.checkpoints
	c.mu.Lock()
	adopted := index != 0 && c.index == index && c.lineage != lineage
	if adopted {
		c.lineage = lineage
	}
	snapshotID := c.snapshotID
	c.mu.Unlock()
	if adopted && snapshotID != "" { // a restart rebuilds the verified state from this snapshot and the log
		c.record(snapshotID, lineage)
	}
}

package raftstore

import (
	"context"
	"net"
	"slices"
	"time"

	"github.com/hashicorp/raft"
)

// Raft limits a batch by its number of entries only, gives each RPC one deadline, and resends the same batch after a timeout.
// So that a follower on a slow link still catches up, batches are split by size, and the deadline moves while bytes flow.
const (
	maxAppendBytes = 1 << 20         // of entries, after which an AppendEntries RPC is full
	maxAppendTime  = 2 * time.Second // after which a partly sent batch is reported to Raft
	progressBytes  = 32 << 10        // must be written to extend a deadline
	progressGrace  = 10 * time.Second
)

// appendInChunks sends a batch as RPCs of about maxAppendBytes, loading one at a time, and stops at the first that fails or is rejected.
//
// After maxAppendTime it truncates args.Entries to what the follower has acknowledged. Raft takes the follower's position from args
// after the call, so it commits that part and continues from there.
func (t *transport) appendInChunks(id raft.ServerID, target raft.ServerAddress, args *raft.AppendEntriesRequest, response *raft.AppendEntriesResponse) error {
	if len(args.Entries) == 0 {
		return t.NetworkTransport.AppendEntries(id, target, args, response)
	}
	chunk, sent := *args, 0
	for start := time.Now(); sent < len(args.Entries) && (sent == 0 || time.Since(start) < maxAppendTime); {
		entries, err := loadChunk(t.node.store.Logs, args.Entries[sent:], maxAppendBytes)
		if err != nil {
			return err // Raft retries, with a snapshot if the log was compacted
		}
		chunk.Entries = entries
		if err := t.NetworkTransport.AppendEntries(id, target, &chunk, response); err != nil || !response.Success {
			return err
		}
		sent += len(chunk.Entries)
		last := args.Entries[sent-1]
		chunk.PrevLogEntry, chunk.PrevLogTerm = last.Index, last.Term
	}
	args.Entries = args.Entries[:sent]
	return nil
}

// dialSliding opens a Raft connection with a sliding deadline.
func (g *diskGuard) dialSliding(ctx context.Context, id, address string) (net.Conn, error) {
	conn, err := g.dial(ctx, id, address)
	if err != nil {
		return nil, err
	}
	return &slidingConn{Conn: conn}, nil
}

// A slidingConn extends its deadline while a large entry is being written. It serves one RPC at a time.
type slidingConn struct {
	net.Conn
	deadline time.Time
	written  int // bytes since the deadline was set
}

// SetDeadline implements net.Conn.
func (c *slidingConn) SetDeadline(t time.Time) error {
	c.deadline, c.written = t, 0
	return c.Conn.SetDeadline(t)
}

// Write implements net.Conn.
func (c *slidingConn) Write(p []byte) (total int, err error) {
	for part := range slices.Chunk(p, progressBytes) {
		n, err := c.Conn.Write(part)
		total += n
		if err != nil {
			return total, err
		}
		if c.written += n; c.written >= progressBytes && !c.deadline.IsZero() && time.Until(c.deadline) < progressGrace {
			if err := c.SetDeadline(time.Now().Add(progressGrace)); err != nil {
				return total, err
			}
		}
	}
	return total, nil
}

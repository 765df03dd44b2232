package raftstore

import (
	"context"
	"errors"
	"fmt"

	"github.com/hashicorp/raft"

	"lictor/internal/foundation/ctxmutex"
	"lictor/internal/state"
	"lictor/raftstore/storage"
)

// A Preview is a private copy of some tables, to which it applies the log entries that the FSM has not applied, whether or not they
// are committed. A restarted server uses it to authorize an operator before it has a leader. It is safe for concurrent use.
type Preview struct {
	node    *Node
	clone   func(*state.Tx) (*state.DB, error)
	affects func(*Command) bool

	lock ctxmutex.Mutex   // guards the fields below
	db   *state.DB        // nil until it is needed
	last storage.Position // of the last entry in db; Term is 0 until an entry has been read from the log
}

// NewPreview returns a Preview of the tables that clone copies. affects selects the commands that write them. These must use no other
// table, and need no cascade.
func (n *Node) NewPreview(clone func(*state.Tx) (*state.DB, error), affects func(*Command) bool) *Preview {
	return &Preview{node: n, clone: clone, affects: affects}
}

// Read returns the tables as of the end of this server's log. It reads each entry once, and fails if it cannot decode one.
func (p *Preview) Read(ctx context.Context) (*state.Tx, error) {
	store := p.node.store
	if store.Disk.Stalled.Load() { // reading the log would block
		return nil, errors.New("the disk is stalled")
	}
	if err := p.lock.Lock(ctx); err != nil {
		return nil, err
	}
	defer p.lock.Unlock()
	end, err := storage.LastPosition(store.Logs, store.Snapshots)
	if err != nil {
		return nil, err
	}
	if store.Behind(end) {
		return nil, errors.New("the Raft log is behind the one that a resync discarded")
	}
	if err := p.resetIfOutdated(); err != nil {
		return nil, err
	}
	for p.last.Index < end.Index {
		if err := ctx.Err(); err != nil {
			return nil, err
		}
		if err := p.applyNext(); err != nil {
			return nil, fmt.Errorf("preview Raft log entry %d: %w", p.last.Index+1, err)
		}
	}
	return p.db.ReadUnwatched(), nil
}

// resetIfOutdated starts again from the FSM's state, unless the preview is ahead of it and its last entry is still in the log.
func (p *Preview) resetIfOutdated() error {
	n := p.node
	applied := n.applied.Index()
	if p.db != nil && p.last.Index >= applied {
		if p.last.Term == 0 {
			return nil
		}
		if found, err := n.store.InLog(p.last.Index, p.last.Term); err != nil || found {
			return err
		}
	}
	tx := n.db.ReadUnwatched()
	db, err := p.clone(tx)
	if err != nil {
		return err
	}
	p.db, p.last = db, storage.Position{Index: max(applied, tx.Applied())} // the FSM commits before it reports its progress
	return nil
}

func (p *Preview) applyNext() error {
	var entry raft.Log
	if err := p.node.store.Logs.GetLog(p.last.Index+1, &entry); err != nil {
		return err
	}
	if entry.Type == raft.LogCommand {
		kind, cmd, err := p.node.codec.Decode(entry.Data)
		if err != nil {
			return err
		}
		if p.affects(kind) {
			tx := p.db.Write(entry.Index)
			defer tx.Abort()
			if _, err := cmd.Apply(tx); err == nil {
				tx.Commit()
			}
		}
	}
	p.last = storage.Position{Term: entry.Term, Index: entry.Index}
	return nil
}

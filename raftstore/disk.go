package raftstore

import (
	"cmp"
	"context"
	"fmt"
	"net"
	"time"

	"lictor/raftstore/storage"

	"github.com/hashicorp/raft"
)

// defaultDiskTimeout is how long a log write may stall, and how long a failed write disqualifies a server from leading.
//
// A stalled disk blocks the leader's writes, while its heartbeats, which need no disk, prevent an election. So after this long
// without progress the leader rejects writes and disconnects, and the other servers elect a new one. A sole voter has no successor:
// it logs the error and rejects writes instead of blocking them.
//
// After a failed write, Raft steps down and returns the error to the caller. But the server could be re-elected, fail again and
// hold up the cluster. So it opens no connection, requests no vote and refuses leadership transfers until a write succeeds or the
// timeout has passed.
const defaultDiskTimeout = 5 * time.Second

// A diskGuard keeps a server with a stalled or failing disk from leading.
type diskGuard struct{ node *Node }

// watch monitors the disk and the server's progress until Stop. It acts before it logs, because the log file may be on the same disk.
func (g *diskGuard) watch() {
	n := g.node
	defer n.workers.Done()
	tick := time.NewTicker(n.diskTimeout / checksPerTimeout)
	defer tick.Stop()
	var logged *storage.WriteFailure
	for {
		select {
		case <-tick.C:
		case <-n.ctx.Done():
			return
		}
		d := n.store.Disk
		stalled := d.Pending() > n.diskTimeout
		wasStalled := d.Stalled.Swap(stalled)
		progressChanged := n.stall.check()
		commitsChanged := n.stall.checkCommits()
		switch {
		case stalled && !wasStalled:
			if n.raft.State() == raft.Leader {
				n.transfer.resign(n.raft.CurrentTerm())
				n.lead.suspend()
			}
			n.trans.streams.closeConns() // dial refuses to open new ones
			n.Log.Error("Raft log write stalled: rejecting writes and giving up leadership; check the disk", "path", n.Dir, "since", n.diskTimeout)
		case !stalled && wasStalled:
			n.Log.Info("Raft log writes resumed", "path", n.Dir)
		}
		switch {
		case progressChanged && n.stall.stalled():
			n.Log.Warn("server has stopped applying the Raft log: ending blocking queries and streams, so that clients use another server",
				"behind", n.Status().Age.Round(time.Second))
		case progressChanged:
			n.Log.Info("server is no longer stalled: serving blocking queries and streams again")
		}
		if commitsChanged && n.stall.committing.ended() && !stalled {
			n.Log.Error("too few servers store the Raft log: rejecting writes; check the followers' disks", "since", n.diskTimeout)
		}
		switch f := d.LastFailure(); {
		case f != nil && logged == nil:
			n.Log.Error("Raft log writes are failing: this server cannot acknowledge writes or lead; check the disk and its free space", "path", n.Dir, "error", f.Err)
			logged = f
		case f == nil && logged != nil:
			n.Log.Info("Raft log writes recovered", "path", n.Dir)
			logged = nil
		}
	}
}

// writable returns an error while the disk is stalled.
func (g *diskGuard) writable() error {
	if g.node.store.Disk.Stalled.Load() {
		return fmt.Errorf("write to the log: disk write stalled in %s", g.node.Dir)
	}
	return nil
}

// dialTimeout limits a connection attempt. TCP retransmits less and less often, so an old attempt would be slow to reach a server
// that has come back.
const dialTimeout = 3 * time.Second

// dial connects to another server. It fails while the disk is stalled or failing.
func (g *diskGuard) dial(ctx context.Context, id, address string) (net.Conn, error) {
	if err := g.canLead(); err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, dialTimeout)
	defer cancel()
	return g.node.Dial(ctx, id, address)
}

// canLead returns an error while the disk is stalled or has recently failed.
func (g *diskGuard) canLead() error { return cmp.Or(g.writable(), g.recentFailure()) }

// recentFailure returns an error if the last write failed within the disk timeout.
func (g *diskGuard) recentFailure() error {
	if f := g.node.store.Disk.LastFailure(); f != nil && time.Since(f.At) < g.node.diskTimeout {
		return fmt.Errorf("recent disk write failure in %s: %w", g.node.Dir, f.Err)
	}
	return nil
}

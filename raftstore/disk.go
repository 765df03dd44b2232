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

// A disk that hangs stops a leader in the middle of a write, while its heartbeats, which need no disk, keep the other
// servers from electing one that works. So the leader watches its own disk: after diskPatience without progress it
// falls silent, takes no more writes, and the others elect. A server that is alone has nobody to hand over to: it says
// so, and refuses writes rather than let them wait.
//
// A disk that fails is another thing: Raft steps down at the first write that does, and tells who asked for it. But a
// server that cannot write would be elected again as likely as not, fail again, and hold up the cluster. So it opens no
// connection, requests no vote and refuses leadership transfers until a write succeeds or diskPatience has passed.
const diskPatience = 5 * time.Second

// A diskGuard keeps a server with a stalled or failing disk from leading.
type diskGuard struct{ node *Node }

// watch looks at the disk until Stop.
func (g *diskGuard) watch() {
	n := g.node
	defer n.done.Done()
	tick := time.NewTicker(n.patience / 5)
	defer tick.Stop()
	var told *storage.WriteFailure
	for {
		select {
		case <-tick.C:
		case <-n.ctx.Done():
			return
		}
		d := n.store.Disk
		switch stalled := d.Pending() > n.patience; {
		case stalled && !d.Stalled.Swap(true):
			n.Log.Error("Raft log write stalled: rejecting writes and giving up leadership; check the disk", "path", n.Dir, "since", n.patience)
			if n.raft.State() == raft.Leader {
				n.transfer.resign(n.raft.CurrentTerm())
			}
			n.trans.wire.sever() // dialer opens no others
		case !stalled && d.Stalled.Swap(false):
			n.Log.Info("Raft log writes resumed", "path", n.Dir)
		}
		switch f := d.LastFailure(); {
		case f != nil && told == nil:
			n.Log.Error("Raft log writes are failing: this server cannot acknowledge writes or lead; check the disk and its free space", "path", n.Dir, "error", f.Err)
			told = f
		case f == nil && told != nil:
			n.Log.Info("Raft log writes recovered", "path", n.Dir)
			told = nil
		}
	}
}

// writable is an error while the disk hangs.
func (g *diskGuard) writable() error {
	if g.node.store.Disk.Stalled.Load() {
		return fmt.Errorf("write to the log: disk write stalled in %s", g.node.Dir)
	}
	return nil
}

// dialTimeout bounds how long a server is dialed: one that comes back is not found by the attempts that began before,
// whose packets are repeated more and more rarely.
const dialTimeout = 3 * time.Second

// dial opens a connection to another server. It refuses to while the disk hangs or fails.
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

// recentFailure is an error for a while after a write has failed.
func (g *diskGuard) recentFailure() error {
	if f := g.node.store.Disk.LastFailure(); f != nil && time.Since(f.At) < g.node.patience {
		return fmt.Errorf("recent disk write failure in %s: %w", g.node.Dir, f.Err)
	}
	return nil
}

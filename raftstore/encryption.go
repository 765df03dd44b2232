package raftstore

import (
	"context"

	"github.com/hashicorp/raft"

	"lictor/raftstore/storage"
)

// Sealed reports which keys encrypt the log and the snapshots.
func (n *Node) Sealed() (*storage.KeyUsage, error) { return n.store.KeyUsage() }

// Reseal re-encrypts the log and the snapshots with the current key.
func (n *Node) Reseal(ctx context.Context) error { return n.store.Reencrypt(ctx, n.snapshotNow) }

// snapshotNow takes a snapshot and tells its index.
func (n *Node) snapshotNow() (uint64, error) {
	var future raft.SnapshotFuture
	if err := n.ask(func() raft.Future { future = n.raft.Snapshot(); return future }); err != nil {
		return 0, err
	}
	have, err := n.store.Snapshots.List()
	if err != nil || len(have) == 0 {
		return 0, err
	}
	return have[0].Index, nil
}

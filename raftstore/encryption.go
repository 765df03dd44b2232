package raftstore

import (
	"context"

	"lictor/raftstore/storage"
)

// KeyUsage reports which keys encrypt the log and the snapshots.
func (n *Node) KeyUsage() (*storage.KeyUsage, error) { return n.store.KeyUsage() }

// Reencrypt re-encrypts the log and the snapshots with the current key.
func (n *Node) Reencrypt(ctx context.Context) error { return n.store.Reencrypt(ctx, n.snapshots.take) }

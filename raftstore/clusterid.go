package raftstore

import (
	"context"
	"errors"
	"fmt"

	boltdb "github.com/hashicorp/raft-boltdb/v2"

	"lictor/internal/state"
)

//go:generate go tool msgp -o clusterid_gen.go -tests=false -io=false

// A Cluster is the stored identity of a cluster.
type Cluster struct {
	ID string // keeps agents of different clusters from joining each other
}

// clusterTable has one row once the first leader has assigned the ID. A snapshot restore keeps it: see Schema.Preserved.
var clusterTable = state.NewTable("cluster", func(*Cluster) string { return state.Key("cluster") })

// ClusterID returns the cluster ID, or "" if none has been assigned.
func ClusterID(tx *state.Tx) string {
	if c := clusterTable.Get(tx, state.Key("cluster")); c != nil {
		return c.ID
	}
	return ""
}

// NameCluster is the command that assigns the cluster ID, unless the cluster has one.
type NameCluster struct {
	ID string
}

// Apply returns the resulting cluster ID as a string.
func (c *NameCluster) Apply(tx *state.Tx) (any, error) {
	if id := ClusterID(tx); id != "" {
		return id, nil
	}
	clusterTable.Insert(tx, &Cluster{ID: c.ID})
	return c.ID, nil
}

// EnsureCluster returns the cluster ID, after assigning one from newID if there is none. Only the leader calls it.
func (s *Service) EnsureCluster(ctx context.Context, newID func() string) (string, error) {
	if id := ClusterID(s.Node.DB().ReadUnwatched()); id != "" {
		return id, nil
	}
	id, err := s.Node.Apply(ctx, &NameCluster{ID: newID()})
	if err != nil {
		return "", err
	}
	return id.(string), nil
}

// clusterIDKey holds the cluster ID in raft.db. Until a restarted server has a leader, its state is that of its latest snapshot,
// which may lack the ID.
var clusterIDKey = []byte("Cluster")

// loadClusterID reads the cluster ID from raft.db.
func (n *Node) loadClusterID() error {
	id, err := n.store.Stable.Get(clusterIDKey)
	if err != nil && !errors.Is(err, boltdb.ErrKeyNotFound) && n.Dir != "" {
		return fmt.Errorf("read the cluster ID from raft.db: %w", err)
	}
	if len(id) > 0 {
		n.clusterID.Store(new(string(id)))
	}
	return nil
}

// WatchClusterID calls notify with the cluster ID as soon as it is known and whenever it changes, and persists it in raft.db. It
// blocks until ctx is done.
func (n *Node) WatchClusterID(ctx context.Context, notify func(id string)) {
	if id := n.clusterID.Load(); id != nil {
		notify(*id)
	}
	for {
		tx := n.db.Read()
		if id, cached := ClusterID(tx), n.clusterID.Load(); id != "" && (cached == nil || *cached != id) {
			if err := n.store.Stable.Set(clusterIDKey, []byte(id)); err != nil {
				n.Log.Error("failed to persist cluster ID", "error", err)
			}
			n.clusterID.Store(&id)
			notify(id)
		}
		if tx.Watch().Wait(ctx) != nil {
			return
		}
	}
}

// SharesLog reports whether a server that stopped before it learned its cluster ID has a prefix of this server's log.
func (n *Node) SharesLog(stats *LogStats) bool {
	return stats != nil && stats.LastDigest != "" && stats.LastDigest == n.store.EntryDigest(stats.LastIndex)
}

// Begin is the first command that each leader writes. It changes nothing, but once it is applied, so are all earlier committed
// entries. Raft's no-op and barrier entries never reach the FSM, so a follower could not wait for them.
type Begin struct {
	Leader string // the leader's ID, for debugging, or checkpointMarker
}

// Apply changes nothing.
func (*Begin) Apply(*state.Tx) (any, error) { return nil, nil }

// Tables lists the tables of this package, which every Schema must include.
func Tables() []state.AnyTable { return []state.AnyTable{clusterTable} }

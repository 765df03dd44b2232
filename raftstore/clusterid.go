package raftstore

import (
	"context"
	"errors"
	"fmt"

	boltdb "github.com/hashicorp/raft-boltdb/v2"

	"lictor/internal/state"
)

//go:generate go tool msgp -o clusterid_gen.go -tests=false -io=false

// A Cluster is what the servers of one cluster have in common.
type Cluster struct {
	ID string // which keeps the agents of two clusters from taking each other for their own
}

// clusterTable has one row, once the first leader has named the cluster. Restored archives leave it as it is: see Schema.Preserved.
var clusterTable = state.NewTable("cluster", func(*Cluster) string { return state.Key("cluster") })

// ClusterID is the cluster's id, or "" before it has one.
func ClusterID(tx *state.Tx) string {
	if c := clusterTable.Get(tx, state.Key("cluster")); c != nil {
		return c.ID
	}
	return ""
}

// A NameCluster gives the cluster its id, unless it has one. It answers the id that the cluster has then.
type NameCluster struct {
	ID string
}

// Apply answers a string.
func (c *NameCluster) Apply(tx *state.Tx) (any, error) {
	if id := ClusterID(tx); id != "" {
		return id, nil
	}
	clusterTable.Insert(tx, &Cluster{ID: c.ID})
	return c.ID, nil
}

// EnsureCluster gives the cluster an id, made by newID, unless it has one, and returns the one that it has: a duty of
// the leader.
func (s *Service) EnsureCluster(ctx context.Context, newID func() string) (string, error) {
	if id := ClusterID(s.Node.DB().Read().Unwatched()); id != "" {
		return id, nil
	}
	id, err := s.Node.Apply(ctx, &NameCluster{ID: newID()})
	if err != nil {
		return "", err
	}
	return id.(string), nil
}

// clusterKey has in raft.db the id of the cluster that the log is of. After a start the state is only as new as the newest
// snapshot until there is a leader, and may not have it.
var clusterKey = []byte("Cluster")

// recallCluster reads of which cluster the log is.
func (n *Node) recallCluster() error {
	id, err := n.store.Stable.Get(clusterKey)
	if err != nil && !errors.Is(err, boltdb.ErrKeyNotFound) && n.Dir != "" {
		return fmt.Errorf("read the cluster ID from raft.db: %w", err)
	}
	if len(id) > 0 {
		n.cluster.Store(new(string(id)))
	}
	return nil
}

// FollowCluster tells the id of the cluster that this server's log is of, as soon as it is known and whenever it changes, until
// ctx ends.
func (n *Node) FollowCluster(ctx context.Context, tell func(id string)) {
	if id := n.cluster.Load(); id != nil {
		tell(*id)
	}
	for {
		tx := n.db.Read()
		if id, known := ClusterID(tx), n.cluster.Load(); id != "" && (known == nil || *known != id) {
			if err := n.store.Stable.Set(clusterKey, []byte(id)); err != nil {
				n.Log.Error("failed to persist cluster ID", "error", err)
			}
			n.cluster.Store(&id)
			tell(id)
		}
		if tx.Watch().Wait(ctx) != nil {
			return
		}
	}
}

// SharesLog reports whether a server that stopped before it learned its cluster ID has a prefix of this server's log.
func (n *Node) SharesLog(heard *LogStats) bool {
	return heard != nil && heard.LastDigest != "" && heard.LastDigest == n.store.EntryDigest(heard.LastIndex)
}

// A Begin is the first entry that each leader writes, and changes nothing: once it is applied, so is all that was
// committed before. Raft's own first entry, and its barrier, never reach the state machine, so that nobody could wait
// until a follower has come that far.
type Begin struct {
	Leader string // its id, for who reads the log; or checkpointMarker
}

// Apply changes nothing.
func (*Begin) Apply(*state.Tx) (any, error) { return nil, nil }

// Tables lists the tables of this package, which every Schema must include.
func Tables() []state.AnyTable { return []state.AnyTable{clusterTable} }

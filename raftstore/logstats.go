package raftstore

import (
	"context"
	"time"

	"lictor/internal/acl"
	"lictor/internal/rpc"
	"lictor/raftstore/storage"
)

//go:generate go tool msgp -o logstats_gen.go -tests=false -io=false

// LogStats describes a server's Raft log position.
type LogStats struct {
	LastContact time.Duration // time since leader contact; 0 on the leader, negative if there was none
	LastTerm    uint64
	LastIndex   uint64
	Cluster     string // cluster ID; "" if unknown
	LastDigest  string // of the entry at LastIndex, set only while Cluster is ""
	Resyncing   bool   // the server has discarded its log and has not caught up
	Stalled     bool   // see the Phase of that name
	CannotWrite bool   `msg:"CannotWrite,omitempty"` // the last write of the log failed, or hangs
}

// A Member is a server as seen in the gossip pool.
type Member struct {
	ID          string
	Name        string
	Address     string // Raft address, IP:port
	Status      string // such as "alive"
	Version     string
	ReadReplica bool
}

// LogStatsMethod queries a server's log position.
var LogStatsMethod = rpc.Method[struct{}, LogStats]{Name: "Operator.LogStats", AnyServer: true, Idempotent: true, ServersOnly: true,
	ReadOnly: true, BeforeRestore: true}

// LogStats serves LogStatsMethod. It requires no ACL permission, because the leader polls every server.
func (s *Service) LogStats(context.Context, acl.Authorizer, *struct{}) (LogStats, error) {
	return s.Node.LogStats(), nil
}

// LogStats returns this server's log position.
func (n *Node) LogStats() LogStats {
	index, term := n.lastEntry()
	stats := LogStats{LastTerm: term, LastIndex: index, Stalled: n.stall.stalled(), Resyncing: n.store.Behind(storage.Position{Term: term, Index: index})}
	stats.CannotWrite = n.cannotWriteLog()
	if id := n.clusterID.Load(); id != nil {
		stats.Cluster = *id
	} else {
		stats.LastDigest = n.store.EntryDigest(index)
	}
	if _, id := n.raft.LeaderWithID(); string(id) != n.ID {
		stats.LastContact = -1
		if last := n.lastContact(); stats.Stalled {
			stats.LastContact = n.Status().Age
		} else if !last.IsZero() { // autopilot's threshold is too low for the age
			stats.LastContact = time.Since(last)
		}
	}
	return stats
}

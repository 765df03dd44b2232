package raftstore

import (
	"context"
	"time"

	"lictor/internal/acl"
	"lictor/internal/rpc"
	"lictor/raftstore/storage"
)

//go:generate go tool msgp -o logstats_gen.go -tests=false -io=false

// LogStats are where a server is in the log.
type LogStats struct {
	LastContact time.Duration // with the leader; 0 on the leader itself, negative if there was none
	LastTerm    uint64
	LastIndex   uint64
	Cluster     string // of which the log is; "" while that is not known
	LastDigest  string // of the entry at LastIndex, set only while Cluster is ""
	Resyncing   bool   // the server has discarded its log and has not caught up
}

// A Member is what gossip knows of a server.
type Member struct {
	ID          string
	Name        string
	Address     string // of Raft, IP:port
	Status      string // such as "alive"
	Version     string
	ReadReplica bool
}

// LogStatsMethod asks a server where it is in the log.
var LogStatsMethod = rpc.Method[struct{}, LogStats]{Name: "Operator.LogStats", Anywhere: true, Repeatable: true, Servers: true}

// LogStats tells where this server is in the log, to anybody: the leader asks all servers.
func (s *Service) LogStats(context.Context, acl.Authorizer, *struct{}) (LogStats, error) {
	return s.Node.LogStats(), nil
}

// LogStats tells where this server is in the log.
func (n *Node) LogStats() LogStats {
	index, term := n.lastEntry()
	stats := LogStats{LastTerm: term, LastIndex: index, Resyncing: n.store.Behind(storage.Position{Term: term, Index: index})}
	if id := n.cluster.Load(); id != nil {
		stats.Cluster = *id
	} else {
		stats.LastDigest = n.store.EntryDigest(index)
	}
	if _, id := n.raft.LeaderWithID(); string(id) != n.ID {
		stats.LastContact = -1
		if last := n.lastContact(); !last.IsZero() {
			stats.LastContact = time.Since(last)
		}
	}
	return stats
}

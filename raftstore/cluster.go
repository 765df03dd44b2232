package raftstore

import (
	"fmt"
	"time"

	"github.com/hashicorp/raft"
)

//go:generate go tool msgp -o cluster_gen.go -tests=false -io=false

// applyQueueSize is how many entries can wait for Raft's main loop, and how many it appends at once.
const applyQueueSize = 512

func (c *Config) raftConfig() *raft.Config {
	conf := raft.DefaultConfig()
	conf.LocalID = raft.ServerID(c.ID)
	setIfNonZero(&conf.HeartbeatTimeout, c.HeartbeatTimeout)
	setIfNonZero(&conf.ElectionTimeout, c.ElectionTimeout)
	setIfNonZero(&conf.LeaderLeaseTimeout, c.LeaseTimeout)
	conf.BatchApplyCh = true
	conf.MaxAppendEntries = applyQueueSize
	if c.RaftLog != nil {
		conf.Logger = raftLogger{c.RaftLog}
	}
	conf.PreVoteDisabled = c.PreVoteDisabled
	conf.NoLegacyTelemetry = true
	conf.ShutdownOnRemove = false // a removed server can be added again
	setIfNonZero(&conf.SnapshotThreshold, c.SnapshotThreshold)
	setIfNonZero(&conf.SnapshotInterval, c.SnapshotInterval)
	setIfNonZero(&conf.TrailingLogs, c.TrailingLogs)
	return conf
}

func setIfNonZero[T comparable](field *T, value T) {
	var zero T
	if value != zero {
		*field = value
	}
}

// HasState reports whether this server has ever been part of a cluster. If so, it cannot bootstrap one.
func (n *Node) HasState() (bool, error) {
	return raft.HasExistingState(n.store.Logs, n.store.Stable, n.store.Snapshots)
}

// bootstrap creates a single-server cluster, unless this server has Raft state.
func (n *Node) bootstrap(conf *raft.Config) error {
	hasState, err := n.HasState()
	if err != nil || hasState {
		return err
	}
	initial := raft.Configuration{Servers: []raft.Server{{ID: conf.LocalID, Address: n.trans.LocalAddr()}}}
	if err := raft.BootstrapCluster(conf, n.store.Logs, n.store.Stable, n.store.Snapshots, n.trans, initial); err != nil {
		return fmt.Errorf("bootstrap: %w", err)
	}
	return nil
}

// Bootstrap creates a cluster with the servers as voters. This server starts an election at once, and has no rival, because the
// others learn of the cluster from its log. Bootstrap fails if this server has Raft state.
func (n *Node) Bootstrap(servers []Server) error {
	var initial raft.Configuration
	for _, s := range servers {
		initial.Servers = append(initial.Servers, raft.Server{ID: raft.ServerID(s.ID), Address: raft.ServerAddress(s.Address)})
	}
	err := n.awaitFuture(func() raft.Future { return n.raft.BootstrapCluster(initial) })
	if err != nil {
		return fmt.Errorf("bootstrap: %w", err)
	}
	n.trans.startElection(n.raft.CurrentTerm())
	return nil
}

// A Server is a Raft peer.
type Server struct {
	ID        string
	Name      string // node name; "" if unknown
	Address   string
	Voter     bool
	Leader    bool
	LastIndex uint64 // last log index; 0 if unknown

	configured string // address in the Raft configuration
}

// ProtocolVersion is the Raft protocol version that servers use.
const ProtocolVersion = int(raft.ProtocolVersionMax)

// Servers returns the peers in the latest Raft configuration, with their current addresses, and that configuration's index.
func (n *Node) Servers() ([]Server, uint64, error) {
	members := n.store.Membership()
	_, leader := n.raft.LeaderWithID()
	var servers []Server
	for _, s := range members.Servers {
		server := Server{ID: string(s.ID), Address: n.peers.address(s.ID, ""), Voter: s.Suffrage == raft.Voter, Leader: s.ID == leader, configured: string(s.Address)}
		if server.ID == n.ID {
			server.LastIndex = n.raft.LastIndex()
		}
		servers = append(servers, server)
	}
	return servers, members.Index, nil
}

// Leader returns the leader's current address and ID, or "" if no leader is known. This server reports itself only after
// Config.Lead has called ready.
func (n *Node) Leader() (address, id string) {
	configured, leaderID := n.raft.LeaderWithID()
	if leaderID == "" || (string(leaderID) == n.ID && !n.lead.ready.Load()) {
		return "", ""
	}
	// Raft's main loop waits for a stalled disk, and cannot learn of a new leader. Only heartbeats confirm the old one.
	if n.store.Disk.Stalled.Load() && !n.peers.isSoleVoter() && time.Since(n.lastContact()) > n.HeartbeatTimeout {
		return "", ""
	}
	return n.peers.address(leaderID, string(configured)), string(leaderID)
}

// IsLeader reports whether this server is the leader and has applied all entries of earlier terms. It is false while the disk is
// stalled, unless this server is the only voter.
func (n *Node) IsLeader() bool {
	return n.raft.State() == raft.Leader && n.lead.caughtUp.Load() == n.raft.CurrentTerm() && (!n.store.Disk.Stalled.Load() || n.peers.isSoleVoter())
}

// isLeaderIn reports whether Raft is in the leader state in the given term.
func (n *Node) isLeaderIn(term uint64) bool {
	return n.raft.State() == raft.Leader && n.raft.CurrentTerm() == term
}

// Stats returns Raft's statistics, keyed as in `lictor info`.
func (n *Node) Stats() map[string]string { return n.raft.Stats() }

// Snapshot writes a snapshot to disk now.
func (n *Node) Snapshot() error { return n.raft.Snapshot().Error() }

// ConfiguredAddress returns the server's address in the Raft configuration, which may be outdated.
func (s *Server) ConfiguredAddress() string { return s.configured }

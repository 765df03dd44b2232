package autopilot

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"lictor/catalog"
	"lictor/internal/acl"
	"lictor/internal/rpc"
	"lictor/internal/state"
	"lictor/raftstore"
)

//msgp:ignore stability condition
//msgp:timezone utc
//go:generate go tool msgp -o health_gen.go -tests=false -io=false

// StateMethod queries the leader for the health of all servers.
var StateMethod = rpc.Method[struct{}, State]{Name: "Operator.AutopilotState", Idempotent: true, ReadOnly: true, Class: rpc.ClassOperator}

// Raft roles, as the API names them.
const (
	RoleLeader   = "leader"
	RoleVoter    = "voter"
	RoleNonVoter = "non-voter"
	RoleNone     = "none" // not in the Raft configuration
)

// Gossip statuses.
const (
	aliveStatus   = "alive"
	leavingStatus = "leaving"
	leftStatus    = "left"
	failedStatus  = "failed"
	noStatus      = "none" // not in the gossip pool
)

// ServerState is the leader's view of one server.
type ServerState struct {
	raftstore.Member
	raftstore.LogStats
	Role        string
	Healthy     bool
	StableSince time.Time         // when Healthy last changed
	Meta        map[string]string `msg:"Meta,allownil"`
	Degraded    string            `msg:"Degraded,omitempty"` // see raftstore.Node.Degraded

	configured string // address in the Raft configuration
	rejection  string // why the server cannot be added, or ""
	outdated   bool   // the rejection is for a missing server feature
}

// Votes reports whether the server is a voter.
func (s *ServerState) Votes() bool { return s.Role == RoleLeader || s.Role == RoleVoter }

// State is the leader's view of all servers.
type State struct {
	Healthy          bool // true if every server is healthy
	FailureTolerance int  // servers that may fail before there is no quorum
	Leader           string
	Servers          []ServerState `msg:"Servers,allownil"` // by ID

	// Only StateMethod sets these: see Comparison.
	DifferingSettings []Difference      `msg:"DifferingSettings,omitempty"`
	SettingsUnknown   []string          `msg:"SettingsUnknown,omitempty"`
	SigningErrors     map[string]string `msg:"SigningErrors,omitempty"`
}

// stability tracks when each server's health last changed.
type stability struct {
	mu          sync.Mutex
	conditions  map[string]condition // by ID; guarded by mu
	lastIndexes map[string]uint64    // by ID: the last index of the server's log; guarded by mu
}

type condition struct {
	healthy bool
	since   time.Time
}

// record stores a server's health and returns when it last changed.
func (s *stability) record(id string, healthy bool, now time.Time) time.Time {
	s.mu.Lock()
	defer s.mu.Unlock()
	c, ok := s.conditions[id]
	if !ok || c.healthy != healthy {
		c = condition{healthy, now}
		if s.conditions == nil {
			s.conditions = map[string]condition{}
		}
		s.conditions[id] = c
	}
	return c.since
}

// recordIndex stores a server's last log index, which is 0 if it did not respond.
func (s *stability) recordIndex(id string, index uint64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.lastIndexes == nil {
		s.lastIndexes = map[string]uint64{}
	}
	s.lastIndexes[id] = max(s.lastIndexes[id], index)
}

// lastIndex returns the highest index that a server has reported, or 0.
func (s *stability) lastIndex(id string) uint64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.lastIndexes[id]
}

func (s *stability) reset() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.conditions, s.lastIndexes = nil, nil
}

// State returns the health of all servers, and the settings on which they disagree.
func (s *Service) State(ctx context.Context, az acl.Authorizer, _ *struct{}) (State, error) {
	if err := acl.Require(az, acl.Operator, "", acl.Read); err != nil {
		return State{}, err
	}
	var settings Comparison
	var comparing sync.WaitGroup
	comparing.Go(func() { settings = s.CompareSettings(ctx) })
	cluster, _, err := s.poll(ctx)
	comparing.Wait()
	cluster.DifferingSettings, cluster.SettingsUnknown = settings.Differences(), settings.Unknown()
	cluster.SigningErrors = settings.SigningErrors()
	return cluster, err
}

// poll queries all servers and evaluates their health. It fails on a follower.
func (s *Service) poll(ctx context.Context) (State, Config, error) {
	if !s.Node.IsLeader() {
		return State{}, Config{}, state.ErrNoLeader
	}
	servers, err := s.listServers()
	if err != nil {
		return State{}, Config{}, err
	}
	tx := s.Node.DB().ReadUnwatched()
	config := storedConfig(tx)
	if config == nil {
		defaults := DefaultConfig()
		config = &defaults
	}
	leaderStats := s.Node.LogStats()
	reported := s.fetchAll(ctx, servers, leaderStats, time.Duration(config.LastContactThreshold))
	now := time.Now()
	for i := range servers {
		server := &servers[i]
		server.LogStats = raftstore.LogStats{LastContact: -1}
		if reported[i] != nil {
			server.LogStats = *reported[i]
		}
		if server.Role == RoleNone && !s.Node.SharesLog(reported[i]) {
			server.rejection = rejectionReason(reported[i], raftstore.ClusterID(tx))
		}
		if server.Role == RoleNone {
			if err := s.Features.Check(server.ID); err != nil {
				server.rejection, server.outdated = err.Error(), true
			}
		}
		s.stable.recordIndex(server.ID, server.LastIndex)
		server.Healthy = reported[i] != nil && server.Status == aliveStatus && config.withinThresholds(*reported[i], leaderStats)
		server.StableSince = s.stable.record(server.ID, server.Healthy, now)
		server.Degraded = s.Node.Degraded(server.ID)
		if node := catalog.FindNode(tx, server.Name); node != nil {
			server.Meta = node.Meta
		}
	}
	return summary(servers, s.Node.ID), *config, nil
}

// withinThresholds reports whether a server is within the contact and log lag thresholds.
func (c *Config) withinThresholds(server, leader raftstore.LogStats) bool {
	return server.LastContact >= 0 && server.LastContact <= time.Duration(c.LastContactThreshold) &&
		server.LastTerm == leader.LastTerm && server.LastIndex+c.MaxTrailingLogs >= leader.LastIndex
}

// listServers merges the Raft configuration with the gossip pool, sorted by ID.
func (s *Service) listServers() ([]ServerState, error) {
	peers, _, err := s.Node.Servers()
	if err != nil {
		return nil, err
	}
	members := map[string]raftstore.Member{}
	for _, m := range s.Members() {
		members[m.ID] = m
	}
	var all []ServerState
	for _, p := range peers {
		m, ok := members[p.ID]
		if !ok {
			m = raftstore.Member{ID: p.ID, Status: noStatus, Address: p.Address}
		}
		delete(members, p.ID)
		if m.Address == "" {
			m.Address = p.Address
		}
		all = append(all, ServerState{Member: m, Role: roleOf(p), configured: p.ConfiguredAddress()})
	}
	for _, m := range members {
		if m.Status == aliveStatus {
			all = append(all, ServerState{Member: m, Role: RoleNone})
		}
	}
	slices.SortFunc(all, func(a, b ServerState) int { return cmp.Compare(a.ID, b.ID) })
	return all, nil
}

func roleOf(s raftstore.Server) string {
	switch {
	case s.Leader:
		return RoleLeader
	case s.Voter:
		return RoleVoter
	default:
		return RoleNonVoter
	}
}

// minFetchTimeout applies if LastContactThreshold is shorter.
const minFetchTimeout = time.Second

// fetchAll queries all log positions concurrently. The result is nil for a server that does not respond in time.
func (s *Service) fetchAll(ctx context.Context, servers []ServerState, local raftstore.LogStats, threshold time.Duration) []*raftstore.LogStats {
	ctx, cancel := context.WithTimeout(ctx, max(threshold, minFetchTimeout))
	defer cancel()
	reported := make([]*raftstore.LogStats, len(servers))
	var wg sync.WaitGroup
	for i := range servers {
		if servers[i].ID == s.Node.ID {
			reported[i] = &local
		} else if s.FetchStats != nil && servers[i].Status == aliveStatus {
			wg.Go(func() {
				if stats, err := s.FetchStats(ctx, servers[i].Member); err == nil {
					reported[i] = &stats
				}
			})
		}
	}
	wg.Wait()
	return reported
}

// summary computes cluster health and failure tolerance.
func summary(servers []ServerState, leader string) State {
	cluster := State{Healthy: true, Leader: leader, Servers: servers}
	for i := range servers {
		cluster.Healthy = cluster.Healthy && servers[i].Healthy
	}
	cluster.FailureTolerance = max(0, tolerance(countVoters(servers)))
	return cluster
}

// countVoters counts all voters and the healthy ones.
func countVoters(servers []ServerState) (voters, healthy int) {
	for i := range servers {
		if x := &servers[i]; x.Votes() {
			voters++
			if x.Healthy {
				healthy++
			}
		}
	}
	return voters, healthy
}

// ObservedHealth returns the autopilot health of the cluster as this server sees it, and works on a follower. It queries every
// server. A cluster without a reachable leader is unhealthy and tolerates no failure.
func (s *Service) ObservedHealth(ctx context.Context) State {
	servers, err := s.listServers()
	leader := slices.IndexFunc(servers, func(x ServerState) bool { return x.Role == RoleLeader })
	if err != nil || leader < 0 {
		return State{}
	}
	config := storedConfig(s.Node.DB().ReadUnwatched())
	if config == nil {
		config = new(DefaultConfig())
	}
	stats := s.fetchAll(ctx, servers, s.Node.LogStats(), time.Duration(config.LastContactThreshold))
	if stats[leader] == nil {
		return State{}
	}
	for i := range servers {
		servers[i].Healthy = stats[i] != nil && servers[i].Status == aliveStatus && config.withinThresholds(*stats[i], *stats[leader])
	}
	return summary(servers, servers[leader].ID)
}

// rejectionReason returns why a server cannot be added, or "". Raft treats entries with the same index and term as equal, so
// it would merge another cluster's log with this one.
func rejectionReason(reported *raftstore.LogStats, cluster string) string {
	switch {
	case reported == nil:
		return "server did not report its Raft log position"
	case reported.LastIndex == 0 || reported.Cluster == cluster:
		return ""
	case reported.Cluster == "":
		return "server has a Raft log but no cluster ID"
	}
	return fmt.Sprintf("server's Raft log belongs to cluster %s, not to this cluster (%s)", reported.Cluster, cluster)
}

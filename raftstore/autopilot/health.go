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

// StateMethod asks the leader how the servers are.
var StateMethod = rpc.Method[struct{}, State]{Name: "Operator.AutopilotState", Repeatable: true}

// The states of a server among the others, as clients know them.
const (
	RoleLeader   = "leader"
	RoleVoter    = "voter"
	RoleNonVoter = "non-voter"
	RoleNone     = "none" // known to gossip alone
)

// The states of a server in gossip.
const (
	aliveStatus   = "alive"
	leavingStatus = "leaving"
	leftStatus    = "left"
	failedStatus  = "failed"
	noStatus      = "none" // of a server that gossip does not know
)

// A ServerState is how one server is, as the leader sees it.
type ServerState struct {
	raftstore.Member
	raftstore.LogStats
	Role        string
	Healthy     bool
	StableSince time.Time         // since when it is as healthy, or not, as now
	Meta        map[string]string `msg:"Meta,allownil"`

	configured string // its address as a member
	strange    string // why it may not become a member; "" if it may, or is one
}

// Votes tells whether the server has a vote.
func (s *ServerState) Votes() bool { return s.Role == RoleLeader || s.Role == RoleVoter }

// A Fitness is how the servers are, as the leader sees it.
type State struct {
	Healthy          bool // all of them
	FailureTolerance int  // servers that may fail before there is no quorum
	Leader           string
	Servers          []ServerState `msg:"Servers,allownil"` // by ID
}

// stability remembers since when servers are as they are.
type stability struct {
	mu    sync.Mutex
	known map[string]condition // by ID; guarded by mu
	last  map[string]uint64    // by ID: the last index of the server's log; guarded by mu
}

type condition struct {
	healthy bool
	since   time.Time
}

// note tells since when a server is like this.
func (s *stability) note(id string, healthy bool, now time.Time) time.Time {
	s.mu.Lock()
	defer s.mu.Unlock()
	c, ok := s.known[id]
	if !ok || c.healthy != healthy {
		c = condition{healthy, now}
		if s.known == nil {
			s.known = map[string]condition{}
		}
		s.known[id] = c
	}
	return c.since
}

// trail notes where a server is in the log; 0 if it did not answer.
func (s *stability) trail(id string, index uint64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.last == nil {
		s.last = map[string]uint64{}
	}
	s.last[id] = max(s.last[id], index)
}

// lastIndex is where a server was in the log when it last answered; 0 if that is not known.
func (s *stability) lastIndex(id string) uint64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.last[id]
}

func (s *stability) forget() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.known, s.last = nil, nil
}

// State tells how the servers are.
func (s *Service) State(ctx context.Context, az acl.Authorizer, _ *struct{}) (State, error) {
	if err := acl.Require(az, acl.Operator, "", acl.Read); err != nil {
		return State{}, err
	}
	f, _, err := s.look(ctx)
	return f, err
}

// look asks all servers how they are.
func (s *Service) look(ctx context.Context) (State, Config, error) {
	if !s.Node.Leads() {
		return State{}, Config{}, state.ErrNoLeader
	}
	servers, err := s.roster()
	if err != nil {
		return State{}, Config{}, err
	}
	tx := s.Node.DB().Read().Unwatched()
	config := autopilotOf(tx)
	if config == nil {
		first := DefaultConfig()
		config = &first
	}
	own := s.Node.LogStats()
	heard := s.askAll(ctx, servers, own, time.Duration(config.LastContactThreshold))
	now := time.Now()
	for i := range servers {
		server := &servers[i]
		server.LogStats = raftstore.LogStats{LastContact: -1}
		if heard[i] != nil {
			server.LogStats = *heard[i]
		}
		if server.Role == RoleNone && !s.Node.SharesLog(heard[i]) {
			server.strange = strangeness(heard[i], raftstore.ClusterID(tx))
		}
		s.stable.trail(server.ID, server.LastIndex)
		server.Healthy = heard[i] != nil && server.Status == aliveStatus && config.keepsUp(*heard[i], own)
		server.StableSince = s.stable.note(server.ID, server.Healthy, now)
		if node := catalog.FindNode(tx, server.Name); node != nil {
			server.Meta = node.Meta
		}
	}
	return summary(servers, s.Node.ID), *config, nil
}

// keepsUp tells whether a server is close enough to the leader.
func (c *Config) keepsUp(server, leader raftstore.LogStats) bool {
	return server.LastContact >= 0 && server.LastContact <= time.Duration(c.LastContactThreshold) &&
		server.LastTerm == leader.LastTerm && server.LastIndex+c.MaxTrailingLogs >= leader.LastIndex
}

// roster lists the servers that Raft or gossip knows, by ID.
func (s *Service) roster() ([]ServerState, error) {
	peers, _, err := s.Node.Servers()
	if err != nil {
		return nil, err
	}
	known := map[string]raftstore.Member{}
	for _, m := range s.Members() {
		known[m.ID] = m
	}
	var all []ServerState
	for _, p := range peers {
		m, ok := known[p.ID]
		if !ok {
			m = raftstore.Member{ID: p.ID, Status: noStatus, Address: p.Address}
		}
		delete(known, p.ID)
		if m.Address == "" {
			m.Address = p.Address
		}
		all = append(all, ServerState{Member: m, Role: roleOf(p), configured: p.ConfiguredAddress()})
	}
	for _, m := range known {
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

// askTime bounds the wait for a server to say how it is, however small the threshold.
const askTime = time.Second

// askAll asks all servers at once where they are in the log. Those who do not answer in time have nil.
func (s *Service) askAll(ctx context.Context, servers []ServerState, own raftstore.LogStats, threshold time.Duration) []*raftstore.LogStats {
	ctx, cancel := context.WithTimeout(ctx, max(threshold, askTime))
	defer cancel()
	heard := make([]*raftstore.LogStats, len(servers))
	var asked sync.WaitGroup
	for i := range servers {
		if servers[i].ID == s.Node.ID {
			heard[i] = &own
		} else if s.FetchStats != nil && servers[i].Status == aliveStatus {
			asked.Go(func() {
				if stats, err := s.FetchStats(ctx, servers[i].Member); err == nil {
					heard[i] = &stats
				}
			})
		}
	}
	asked.Wait()
	return heard
}

// summary counts what the servers can bear.
func summary(servers []ServerState, leader string) State {
	f := State{Healthy: true, Leader: leader, Servers: servers}
	for i := range servers {
		f.Healthy = f.Healthy && servers[i].Healthy
	}
	f.FailureTolerance = max(0, tolerance(electorate(servers)))
	return f
}

// electorate counts the voters, and those of them that are healthy.
func electorate(servers []ServerState) (voters, healthy int) {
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
	servers, err := s.roster()
	leader := slices.IndexFunc(servers, func(x ServerState) bool { return x.Role == RoleLeader })
	if err != nil || leader < 0 {
		return State{}
	}
	config := autopilotOf(s.Node.DB().Read().Unwatched())
	if config == nil {
		config = new(DefaultConfig())
	}
	stats := s.askAll(ctx, servers, s.Node.LogStats(), time.Duration(config.LastContactThreshold))
	if stats[leader] == nil {
		return State{}
	}
	for i := range servers {
		servers[i].Healthy = stats[i] != nil && servers[i].Status == aliveStatus && config.keepsUp(*stats[i], *stats[leader])
	}
	return summary(servers, servers[leader].ID)
}

// strangeness tells why a server that is no member may not become one, "" if it may: Raft takes entries with the same index and
// term for the same, so that a log of another cluster would be mixed with this one's for good.
func strangeness(heard *raftstore.LogStats, cluster string) string {
	switch {
	case heard == nil:
		return "it does not say what log it has"
	case heard.LastIndex == 0 || heard.Cluster == cluster:
		return ""
	case heard.Cluster == "":
		return "it has a log, and does not know of which cluster"
	}
	return fmt.Sprintf("its log is of cluster %s, not of this one, %s", heard.Cluster, cluster)
}

package consulwire

import (
	"context"
	"time"

	"lictor/raftstore"
	"lictor/raftstore/autopilot"
)

func autopilotGetConfiguration(ctx context.Context, a *Adapter, args *QueryRequest) (autopilot.Config, error) {
	return autopilot.GetConfigMethod.Call(ctx, a.Caller, args.header(), &args.options().ReadOptions)
}

type AutopilotSetRequest struct {
	Request
	Config autopilot.Config
	CAS    bool
}

// autopilotSetConfiguration replies true only to a successful check-and-set.
func autopilotSetConfiguration(ctx context.Context, a *Adapter, args *AutopilotSetRequest) (bool, error) {
	set := &autopilot.SetConfig{Config: args.Config, CAS: args.CAS, Index: args.Config.ModifyIndex}
	stored, err := autopilot.SetConfigMethod.Call(ctx, a.Caller, args.header(), set)
	return stored && args.CAS, err
}

type autopilotStats struct {
	LastContact         time.Duration
	LastTerm, LastIndex uint64
}

func newAutopilotStats(s *autopilot.ServerState) autopilotStats {
	return autopilotStats{max(0, s.LastContact), s.LastTerm, s.LastIndex}
}

type autopilotStability struct {
	Healthy     bool
	StableSince time.Time
}

type autopilotServerHealth struct {
	ID, Name, Address, Version string
	SerfStatus                 int
	Leader, Voter              bool
	autopilotStats
	autopilotStability
}

type AutopilotHealthReply struct {
	Healthy          bool
	FailureTolerance int
	Servers          []autopilotServerHealth
}

var serfStatusCodes = map[string]int{"alive": 1, "leaving": 2, "left": 3, "failed": 4}

func autopilotHealth(ctx context.Context, a *Adapter, args *Request) (AutopilotHealthReply, error) {
	cluster, err := autopilot.StateMethod.Call(ctx, a.Caller, args.header(), &struct{}{})
	reply := AutopilotHealthReply{Healthy: cluster.Healthy, FailureTolerance: cluster.FailureTolerance}
	for _, s := range cluster.Servers {
		reply.Servers = append(reply.Servers, autopilotServerHealth{ID: s.ID, Name: s.Name, Address: s.Address, Version: s.Version,
			SerfStatus: serfStatusCodes[s.Status], Leader: s.Role == autopilot.RoleLeader, Voter: s.Votes(),
			autopilotStats: newAutopilotStats(&s), autopilotStability: autopilotStability{s.Healthy, s.StableSince.UTC()}})
	}
	return reply, err
}

type autopilotServer struct {
	ID, Name, Address, NodeStatus, NodeType, Version string
	Meta                                             map[string]string
	RaftVersion                                      int
	IsLeader                                         bool
}

type autopilotServerState struct {
	Server autopilotServer
	State  string
	Stats  autopilotStats
	Health autopilotStability
}

type autopilotStateReply struct {
	Healthy          bool
	FailureTolerance int
	Leader           string
	Voters           []string
	Servers          map[string]autopilotServerState
}

func autopilotState(ctx context.Context, a *Adapter, args *QueryRequest) (*autopilotStateReply, error) {
	cluster, err := autopilot.StateMethod.Call(ctx, a.Caller, args.header(), &struct{}{})
	if err != nil {
		return nil, err
	}
	config, err := autopilotGetConfiguration(ctx, a, args)
	if err != nil {
		return nil, err
	}
	reply := &autopilotStateReply{Healthy: cluster.Healthy, FailureTolerance: cluster.FailureTolerance, Leader: cluster.Leader,
		Servers: map[string]autopilotServerState{}}
	types := cluster.Types(&config)
	for _, s := range cluster.Servers {
		if s.Votes() {
			reply.Voters = append(reply.Voters, s.ID)
		}
		server := autopilotServer{ID: s.ID, Name: s.Name, Address: s.Address, NodeStatus: s.Status, NodeType: types[s.ID], Version: s.Version,
			Meta: s.Meta, RaftVersion: raftstore.ProtocolVersion, IsLeader: s.Role == autopilot.RoleLeader}
		reply.Servers[s.ID] = autopilotServerState{server, s.Role, newAutopilotStats(&s), autopilotStability{s.Healthy, s.StableSince.UTC()}}
	}
	return reply, nil
}

package raftstore

import (
	"context"
	"slices"
	"time"
)

// ObservedHealth returns the autopilot health of the cluster as this server sees it, and works on a follower. It queries every
// server. A cluster without a reachable leader is unhealthy and tolerates no failure.
func (s *Service) ObservedHealth(ctx context.Context) Fitness {
	servers, err := s.roster()
	leader := slices.IndexFunc(servers, func(x ServerFitness) bool { return x.Role == RoleLeader })
	if err != nil || leader < 0 {
		return Fitness{}
	}
	config := autopilotOf(s.Node.DB().Read().Unwatched())
	if config == nil {
		config = new(DefaultAutopilot())
	}
	stats := s.askAll(ctx, servers, s.Node.logStats(), time.Duration(config.LastContactThreshold))
	if stats[leader] == nil {
		return Fitness{}
	}
	for i := range servers {
		servers[i].Healthy = stats[i] != nil && servers[i].Status == aliveStatus && config.keepsUp(*stats[i], *stats[leader])
	}
	return summary(servers, servers[leader].ID)
}

package agent

import (
	"context"
	"errors"
	"net"
	"strconv"
	"time"

	"lictor/catalog"
	"lictor/gossip"
	"lictor/raftstore"
	"lictor/raftstore/autopilot"
)

// autopilot is how the first leader of a cluster is told to look after the other servers.
func (a *Agent) autopilot() autopilot.Config {
	c := &a.cfg.Autopilot
	return autopilot.Config{
		CleanupDeadServers: c.CleanupDeadServers, LastContactThreshold: catalog.Duration(c.LastContact), MaxTrailingLogs: uint64(c.MaxTrailingLogs),
		MinQuorum: c.MinQuorum, ServerStabilizationTime: catalog.Duration(c.Stabilization), RedundancyZoneTag: c.ZoneTag,
		DisableUpgradeMigration: c.NoMigration, UpgradeVersionTag: c.VersionTag,
	}
}

// oversee keeps watch over the servers: a duty of the leader.
func (s *server) oversee(ctx context.Context) {
	s.services.autopilot.Run(ctx, s.agent.cfg.Internal.Consul.HealthInterval, s.reportHealth)
}

func (s *server) reportHealth(f autopilot.State) {
	s.agent.metrics.Gauge("autopilot.healthy").Set(map[bool]float64{true: 1}[f.Healthy])
	s.agent.metrics.Gauge("autopilot.failure_tolerance").Set(float64(f.FailureTolerance))
}

// followerHealthInterval is how often a follower refreshes the autopilot gauges, at the cost of one RPC to each server.
const followerHealthInterval = 5 * time.Second

// reportHealthAsFollower keeps the autopilot gauges current while this server is not the leader, until ctx ends.
func (s *server) reportHealthAsFollower(ctx context.Context) {
	for {
		select {
		case <-time.After(followerHealthInterval):
		case <-ctx.Done():
			return
		}
		if s.node.Leads() {
			continue
		}
		if health := s.services.autopilot.ObservedHealth(ctx); ctx.Err() == nil && !s.node.Leads() {
			s.reportHealth(health)
		}
	}
}

// forgetServer lets both pools know that a server which has failed counts as left. It does not wait.
func (a *Agent) forgetServer(m raftstore.Member) {
	a.running.Go(func() {
		ctx, cancel := context.WithTimeout(a.ctx, leaveTimeout)
		defer cancel()
		if err := errors.Join(a.lan.ForceLeave(ctx, m.Name, false), a.forceLeaveWAN(ctx, m.Name, false)); err != nil && a.ctx.Err() == nil {
			a.log.Warn("gossip does not forget a server that has failed", "server", m.Name, "error", err)
		}
	})
}

// servers lists the servers that the LAN pool knows.
func (a *Agent) servers() []raftstore.Member {
	var out []raftstore.Member
	for _, m := range a.lan.Members() {
		if m.Ours && m.Meta.Server {
			out = append(out, serverOf(m))
		}
	}
	return out
}

func serverOf(m gossip.Member) raftstore.Member {
	version, _, _ := cutBuild(m.Meta.Build)
	return raftstore.Member{ID: m.Meta.ID, Name: m.Name, Address: net.JoinHostPort(m.Addr.String(), strconv.Itoa(m.Meta.Ports.Server)),
		Status: m.Status.String(), Version: version, ReadReplica: m.Meta.ReadReplica}
}

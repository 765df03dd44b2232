package server

import (
	"context"
	"errors"
	"net"
	"strconv"
	"time"

	"lictor/agent/federation"
	"lictor/catalog"
	"lictor/gossip"
	"lictor/internal/foundation/retry"
	"lictor/raftstore"
	"lictor/raftstore/autopilot"
)

// autopilot returns the initial autopilot configuration of a new cluster.
func (l *leaderLoop) autopilot() autopilot.Config {
	c := &l.settings.Autopilot
	return autopilot.Config{
		CleanupDeadServers: c.CleanupDeadServers, LastContactThreshold: catalog.Duration(c.LastContact), MaxTrailingLogs: uint64(c.MaxTrailingLogs),
		MinQuorum: c.MinQuorum, ServerStabilizationTime: catalog.Duration(c.Stabilization), RedundancyZoneTag: c.ZoneTag,
		DisableUpgradeMigration: c.NoMigration, UpgradeVersionTag: c.VersionTag,
	}
}

// runAutopilot runs the autopilot reconcile loop.
func (l *leaderLoop) runAutopilot(ctx context.Context) {
	l.services.autopilot.Run(ctx, l.settings.Internal.Consul.HealthInterval, l.reportHealth)
}

func (l *leaderLoop) reportHealth(f autopilot.State) {
	l.metrics.Gauge("autopilot.healthy").Set(map[bool]float64{true: 1}[f.Healthy])
	l.metrics.Gauge("autopilot.failure_tolerance").Set(float64(f.FailureTolerance))
}

// followerHealthInterval is how often a follower refreshes the autopilot gauges, at the cost of one RPC to each server.
const followerHealthInterval = 5 * time.Second

// reportHealthAsFollower keeps the autopilot gauges current while this server is not the leader, until ctx ends.
func (l *leaderLoop) reportHealthAsFollower(ctx context.Context) {
	for retry.Sleep(ctx, followerHealthInterval) == nil {
		if l.node.IsLeader() {
			continue
		}
		if health := l.services.autopilot.ObservedHealth(ctx); ctx.Err() == nil && !l.node.IsLeader() {
			l.reportHealth(health)
		}
	}
}

// forceLeaveServer force-leaves a failed server from both pools in the background.
func (s *Server) forceLeaveServer(m raftstore.Member) {
	s.Go(func() {
		ctx, cancel := context.WithTimeout(s.Context, federation.ForceLeaveTimeout)
		defer cancel()
		if err := errors.Join(s.LAN.ForceLeave(ctx, m.Name, false), federation.ForceLeaveWAN(ctx, s.WAN, s.Settings.Node.Datacenter, m.Name, false)); err != nil && s.Context.Err() == nil {
			s.Log.Warn("failed to force-leave dead server", "server", m.Name, "error", err)
		}
	})
}

func serverOf(m gossip.Member) raftstore.Member {
	version, _, _ := cutBuild(m.Meta.Build)
	return raftstore.Member{ID: m.Meta.ID, Name: m.Name, Address: net.JoinHostPort(m.Addr.String(), strconv.Itoa(m.Meta.Ports.Server)),
		Status: m.Status.String(), Version: version, ReadReplica: m.Meta.ReadReplica}
}

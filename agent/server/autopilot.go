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
	"lictor/raftstore"
	"lictor/raftstore/autopilot"
)

// autopilot returns the initial autopilot configuration of a new cluster.
func (l *leaderLoop) autopilot() autopilot.Config {
	c := &l.Cfg.Autopilot
	return autopilot.Config{
		CleanupDeadServers: c.CleanupDeadServers, LastContactThreshold: catalog.Duration(c.LastContact), MaxTrailingLogs: uint64(c.MaxTrailingLogs),
		MinQuorum: c.MinQuorum, ServerStabilizationTime: catalog.Duration(c.Stabilization), RedundancyZoneTag: c.ZoneTag,
		DisableUpgradeMigration: c.NoMigration, UpgradeVersionTag: c.VersionTag,
	}
}

// runAutopilot runs the autopilot reconcile loop.
func (l *leaderLoop) runAutopilot(ctx context.Context) {
	l.services.autopilot.Run(ctx, l.Cfg.Internal.Consul.HealthInterval, l.reportHealth)
}

func (l *leaderLoop) reportHealth(f autopilot.State) {
	l.Metrics.Gauge("autopilot.healthy").Set(map[bool]float64{true: 1}[f.Healthy])
	l.Metrics.Gauge("autopilot.failure_tolerance").Set(float64(f.FailureTolerance))
}

// followerHealthInterval is how often a follower refreshes the autopilot gauges, at the cost of one RPC to each server.
const followerHealthInterval = 5 * time.Second

// reportHealthAsFollower keeps the autopilot gauges current while this server is not the leader, until ctx ends.
func (l *leaderLoop) reportHealthAsFollower(ctx context.Context) {
	for {
		select {
		case <-time.After(followerHealthInterval):
		case <-ctx.Done():
			return
		}
		if l.node.Leads() {
			continue
		}
		if health := l.services.autopilot.ObservedHealth(ctx); ctx.Err() == nil && !l.node.Leads() {
			l.reportHealth(health)
		}
	}
}

// forceLeaveServer force-leaves a failed server from both pools in the background.
func (d *Deps) forceLeaveServer(m raftstore.Member) {
	d.Tasks.Go(func() {
		ctx, cancel := context.WithTimeout(d.Ctx, federation.ForceLeaveTimeout)
		defer cancel()
		if err := errors.Join(d.LAN.ForceLeave(ctx, m.Name, false), federation.ForceLeaveWAN(ctx, d.WAN, d.Cfg.Node.Datacenter, m.Name, false)); err != nil && d.Ctx.Err() == nil {
			d.Log.Warn("failed to force-leave dead server", "server", m.Name, "error", err)
		}
	})
}

// servers lists the servers that the LAN pool knows.
func (d *Deps) servers() []raftstore.Member {
	var out []raftstore.Member
	for _, m := range d.LAN.Members() {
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

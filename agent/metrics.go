package agent

import (
	"strconv"
	"strings"
	"time"

	"lictor/agent/config"
	"lictor/agent/local"
	"lictor/internal/foundation/problem"
	"lictor/internal/foundation/telemetry"
)

// declareMetrics exports the libraries' metrics as 0 from startup, so that alerts can refer to them before the first event.
func declareMetrics(cfg *config.Config, metrics *telemetry.Registry) {
	names := []string{"memberlist.degraded.probe", "memberlist.degraded.timeout", "memberlist.msg.alive", "memberlist.msg.dead",
		"memberlist.msg.suspect", "memberlist.tcp.accept", "memberlist.tcp.connect", "memberlist.tcp.sent", "memberlist.udp.sent",
		"memberlist.udp.received", "serf.events", "serf.member.failed", "serf.member.flap", "serf.member.join", "serf.member.left"}
	if cfg.Server.Server {
		names = append(names, "raft.apply", "raft.restore", "raft.state.candidate", "raft.state.follower", "raft.state.leader",
			"raft.transition.heartbeat_timeout", "raft.transition.leader_lease_timeout")
		for _, name := range []string{"raft.rpc.installSnapshot", "raft.fsm.restore", "raft.fsm.snapshot", "raft.restoreUserSnapshot", "raft.rpc.requestVote"} {
			metrics.Sample(name)
		}
		metrics.Gauge("raft.fsm.lastRestoreDuration")
		if cfg.Raft.LogStore.Backend == "boltdb" {
			metrics.Sample("raft.boltdb.getLog")
		} else {
			names = append(names, "raft.wal.head_truncations", "raft.wal.tail_truncations", "raft.wal.segment_rotations",
				"raft.wal.log_entries_read", "raft.wal.log_entry_bytes_read")
			metrics.Gauge("raft.wal.last_segment_age_seconds")
		}
	}
	for _, name := range names {
		metrics.Counter(name, declaredLabels(name)...)
	}
	for _, name := range []string{"memberlist.health.score", "memberlist.size.local", "memberlist.size.remote"} {
		metrics.Gauge(name, declaredLabels(name)...)
	}
	for _, name := range []string{"memberlist.queue.broadcasts", "serf.snapshot.appendLine", "serf.snapshot.compact", "serf.queue.Event", "serf.queue.Intent", "serf.queue.Query"} {
		metrics.Sample(name, declaredLabels(name)...)
	}
}

// declaredLabels returns the labels with which a library reports a metric: gossip metrics are declared for the LAN pool.
func declaredLabels(name string) []telemetry.Label {
	if strings.HasPrefix(name, "raft.") {
		return nil
	}
	return []telemetry.Label{{Name: "network", Value: "lan"}}
}

// declareSyncMetric exports the number of local services and checks that anti-entropy has failed to sync.
func declareSyncMetric(state *local.State, metrics *telemetry.Registry) {
	metrics.GaugeFunc("agent.sync.failures", func() float64 {
		n, _ := state.SyncFailures()
		return float64(n)
	})
}

// declareStartMetric exports the agent's start time. Unlike the start time of the process, it also changes with a restart in place.
func declareStartMetric(metrics *telemetry.Registry) {
	started := float64(time.Now().Unix())
	metrics.GaugeFunc("agent.start_time", func() float64 { return started })
}

// declareProblemMetric exports the number of persistent problems by code.
func declareProblemMetric(problems *problem.Tracker, metrics *telemetry.Registry) {
	metrics.Collect(func(emit telemetry.Emit) {
		problems.Gauges(func(k problem.Kind, n int) {
			emit("agent.problems", float64(n), telemetry.Label{Name: "code", Value: string(k.Code)},
				telemetry.Label{Name: "needs_action", Value: strconv.FormatBool(k.NeedsAction)})
		})
	})
}

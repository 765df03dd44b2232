package clusterreg

import (
	"context"
	"errors"
	"math/rand/v2"
	"sync/atomic"
	"time"

	"lictor/catalog"
	"lictor/internal/quota"
	"lictor/internal/rpc"
)

//msgp:ignore Reporter
//go:generate go tool msgp -o reporter_gen.go -tests=false -io=false

// ReportMethod tells the leader that heartbeats can reach it through an agent. It needs no ACL token: an agent forwards heartbeats
// without one of its own, and a report changes no data. The leader ignores reports of agents that it does not know from gossip.
var ReportMethod = rpc.Method[Report, bool]{Name: "ClusterRegistration.Report", Idempotent: true, ReadOnly: true, Class: rpc.ClassCluster,
	Feature: "cluster registration"}

// A Report is the argument of ReportMethod.
type Report struct {
	Agent string // node name
	Epoch uint64 // changes whenever the agent may have lost a heartbeat: when it starts, and when it fails to forward one
}

// reportInterval is how often an agent with cluster_registration sends a Report.
const reportInterval = time.Second

// A Reporter forwards an agent's heartbeats to the leader, and reports that it can. See agents.go for how the leader uses that.
type Reporter struct {
	caller rpc.Caller
	node   string
	epoch  atomic.Uint64
}

// NewReporter returns the Reporter of the agent with a node name.
func NewReporter(caller rpc.Caller, node string) *Reporter {
	r := &Reporter{caller: caller, node: node}
	r.epoch.Store(rand.Uint64())
	return r
}

// Run sends reports until ctx is done.
func (r *Reporter) Run(ctx context.Context) {
	ticker := time.NewTicker(reportInterval)
	defer ticker.Stop()
	for {
		r.report(ctx)
		select {
		case <-ticker.C:
		case <-ctx.Done():
			return
		}
	}
}

func (r *Reporter) report(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, lostAfter)
	defer cancel()
	// The leader notices a missing report.
	_, _ = ReportMethod.Call(ctx, r.caller, rpc.Header{}, &Report{Agent: r.node, Epoch: r.epoch.Load()})
}

// Heartbeat calls HeartbeatMethod. If a quota refuses the new status of a live instance, it still restarts the TTL.
func (r *Reporter) Heartbeat(ctx context.Context, h rpc.Header, beat *Heartbeat) error {
	beat.Agent = r.node
	_, err := HeartbeatMethod.Call(ctx, r.caller, h, beat)
	if err != nil && quota.IsTokenRefusal(err) && beat.Status != catalog.Critical {
		// The client gets the refusal either way.
		_, _ = HeartbeatMethod.Call(ctx, r.caller, h, &Heartbeat{CheckID: beat.CheckID, Status: statusUnchanged, Agent: r.node})
	}
	if err != nil && (ctx.Err() != nil || !isRefusal(err)) {
		r.epoch.Add(1)
	}
	return err
}

// isRefusal reports whether the leader received a heartbeat and rejected it.
func isRefusal(err error) bool {
	switch rpc.CodeOf(err) {
	case rpc.Invalid, rpc.NotFound, rpc.Conflict, rpc.PermissionDenied, rpc.NotImplemented:
		return true
	case rpc.Limited: // other rate limits drop the heartbeats of any instance
		return quota.IsTokenRefusal(err)
	case rpc.Internal: // such as a check without a TTL
		return !errors.Is(err, context.DeadlineExceeded)
	}
	return false
}

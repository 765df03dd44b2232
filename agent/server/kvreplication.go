package server

import (
	"context"
	"fmt"
	"time"

	"lictor/internal/acl"
	"lictor/internal/foundation/telemetry"
	"lictor/internal/replicator"
	"lictor/internal/rpc"
	"lictor/kv/replication"
	"lictor/raftstore"
)

// newKVReplication builds the manager that replicates keys from other datacenters.
func (s *Server) newKVReplication(node *raftstore.Node, origins *replicator.Guard) *replication.Manager {
	m := replication.NewManager(replication.Config{
		Log: node, Datacenter: s.Settings.Node.Datacenter, Resolve: s.gate.resolve, Logger: s.Log.With("module", "agent.server.kv-replication"),
		CheckOrigin: origins.Check, Problems: s.Problems,
		Stream: func(ctx context.Context, h rpc.Header, args []byte, deliver func([]byte) error) error {
			return s.Federation.Stream(ctx, h, replication.FollowMethod, args, deliver)
		},
		Agreed: func(ctx context.Context) bool {
			return s.services.autopilot.CompareSettings(ctx).MajorityShares(kvReplicationKey)
		},
		Counts: replication.Counts{Written: s.Metrics.Counter("kv_replication.written"), Deleted: s.Metrics.Counter("kv_replication.deleted"),
			Failures: s.Metrics.Counter("kv_replication.failures")},
	})
	m.Configure(s.Settings.Replicate.Feeds())
	return m
}

// streamKV streams the keys under a prefix, and their changes, to another datacenter.
func (rh *handler) streamKV(ctx context.Context, r *rpc.Request, send func([]byte) error) error {
	q := new(replication.Follow)
	if err := rpc.Decode(r.Args, q); err != nil {
		return fmt.Errorf("decode KV replication request: %w", err)
	}
	rh.server.Views.Metrics.Blocking.Add(1)
	defer rh.server.Views.Metrics.Blocking.Add(-1)
	source := &replication.Source{Log: rh.server.replica, Cluster: raftstore.ClusterID, Origin: dataOrigin}
	authorize := func(ctx context.Context) (acl.Authorizer, error) { return rh.server.gate.resolve(ctx, r.Token) }
	return source.Follow(ctx, authorize, q, func(p *replication.Page) error {
		body, err := p.MarshalMsg(nil)
		if err != nil {
			return err
		}
		return send(body)
	})
}

// kvReplicationGauges reports KV replication lag on the leader.
func (s *services) kvReplicationGauges(emit telemetry.Emit) {
	for _, r := range s.kvReplication.Statuses() {
		labels := []telemetry.Label{{Name: "datacenter", Value: r.Datacenter}, {Name: "source", Value: r.Source}, {Name: "destination", Value: r.Destination}}
		emit("kv_replication.source_index", float64(r.SourceIndex), labels...)
		emit("kv_replication.index", float64(r.Index), labels...)
		if r.Synced != nil {
			emit("kv_replication.behind_seconds", time.Since(*r.Synced).Seconds(), labels...)
		}
	}
}

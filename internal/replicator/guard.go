package replicator

import (
	"context"
	"fmt"
	"log/slog"
	"sync"
	"time"

	"lictor/internal/acl"
	"lictor/internal/foundation/retry"
	"lictor/internal/foundation/telemetry"
	"lictor/internal/rpc"
	"lictor/internal/state"
)

// AcceptMethod resumes replication from a datacenter whose origin has changed.
var AcceptMethod = rpc.Method[AcceptRequest, Accepted]{Name: "Replica.AcceptSource", Class: rpc.ClassOperator, Feature: "accepting a replication source"}

// A Guard stops all replication from a source whose data has another origin than the replicas, such as a datacenter that was
// rebuilt empty. It runs on the leader. All exported fields are required.
type Guard struct {
	Log state.Log
	// Retired reports whether the configuration no longer has a source.
	Retired func(ctx context.Context, s Source) bool
	Logger  *slog.Logger

	mu      sync.Mutex        // guards refused
	refused map[Source]Origin // the origin in the last response of each stopped source
}

// Check returns an error if data with this origin must not be replicated. Otherwise it first records the origin. A nil origin
// deletes the record, because the data that follows may come from any cluster.
func (g *Guard) Check(ctx context.Context, s Source, origin *Origin) error {
	if origin != nil && origin.Cluster == "" {
		return rpc.Errorf(rpc.NoLeader, "datacenter %q is a new cluster that has no ID yet", s.Datacenter)
	}
	tx := g.Log.DB().ReadUnwatched()
	before := origins.Get(tx, s.key())
	if before != nil && origin != nil && origin.replaces(before.Origin) {
		return g.stop(s, before.Origin, *origin)
	}
	g.resume(s)
	var err error
	switch {
	case origin == nil && before != nil:
		_, err = g.Log.Apply(ctx, &SetOrigins{Deleted: []Source{s}})
	case origin != nil && (before == nil || before.Origin.Cluster != origin.Cluster):
		_, err = g.Log.Apply(ctx, &SetOrigins{Set: []SourceOrigin{{s, *origin}}})
	}
	if err != nil {
		return fmt.Errorf("record the origin of datacenter %q: %w", s.Datacenter, err)
	}
	return nil
}

func (g *Guard) stop(s Source, before, origin Origin) error {
	err := rpc.Errorf(rpc.Conflict, "replication is stopped, because the data of datacenter %q began in cluster %s, but the replicas come from cluster %s: "+
		"restore a snapshot in %[1]s, or run lictor operator accept-source %[1]s here to replace the replicas", s.Datacenter, origin.Cluster, before.Cluster)
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.refused == nil {
		g.refused = map[Source]Origin{}
	}
	g.refused[s] = origin
	return err
}

func (g *Guard) resume(s Source) {
	g.mu.Lock()
	defer g.mu.Unlock()
	delete(g.refused, s)
}

// stopped returns the refused origin of a row's source, if it is stopped.
func (g *Guard) stopped(row *SourceOrigin) (Origin, bool) {
	g.mu.Lock()
	defer g.mu.Unlock()
	origin, ok := g.refused[row.Source]
	return origin, ok && origin.replaces(row.Origin)
}

// Accept serves AcceptMethod. It accepts only the origin that was last refused, and requires operator:write.
func (g *Guard) Accept(ctx context.Context, az acl.Authorizer, q *AcceptRequest) (Accepted, error) {
	if err := acl.Require(az, acl.Operator, "", acl.Write); err != nil {
		return Accepted{}, err
	}
	var cmd SetOrigins
	var accepted Accepted
	for row := range origins.All(g.Log.DB().ReadUnwatched()) {
		if origin, ok := g.stopped(row); ok && row.Source.Datacenter == q.Source {
			cmd.Set = append(cmd.Set, SourceOrigin{row.Source, origin})
			accepted.Sources = append(accepted.Sources, AcceptedSource{row.Source.Role, origin.Cluster, row.Origin.Cluster})
		}
	}
	if cmd.Set == nil {
		return Accepted{}, rpc.Errorf(rpc.Invalid, "no replication from datacenter %q is stopped by a change of its origin; "+
			"run this in the datacenter that has the replicas, once its leader has reached the source", q.Source)
	}
	if _, err := g.Log.Apply(ctx, &cmd); err != nil {
		return Accepted{}, err
	}
	for _, s := range accepted.Sources {
		g.Logger.Warn("accepted a replication source with another origin; its data replaces the replicas", "datacenter", q.Source, "role", s.Role,
			"origin", s.Origin, "previous_origin", s.PreviousOrigin, "accessor", az.Accessor())
	}
	return accepted, nil
}

// retireInterval is how often Run compares the recorded sources with the configuration.
const retireInterval = 10 * time.Second

// Run is the leader task that deletes the origins of retired sources. Such a datacenter may be rebuilt and become a source again.
func (g *Guard) Run(ctx context.Context) {
	g.mu.Lock()
	clear(g.refused) // an earlier leadership's view of the sources must not be accepted
	g.mu.Unlock()
	for ctx.Err() == nil {
		for row := range origins.All(g.Log.DB().ReadUnwatched()) {
			if !g.Retired(ctx, row.Source) {
				continue
			}
			g.resume(row.Source)
			if _, err := g.Log.Apply(ctx, &SetOrigins{Deleted: []Source{row.Source}}); err != nil && ctx.Err() == nil {
				g.Logger.Warn("failed to delete the origin of a former replication source", "datacenter", row.Source.Datacenter, "error", err)
			}
		}
		retry.Wait(ctx, nil, retireInterval)
	}
}

// Gauges reports which of the recorded sources are stopped. Only the leader calls it.
func (g *Guard) Gauges(emit telemetry.Emit) {
	for row := range origins.All(g.Log.DB().ReadUnwatched()) {
		_, stopped := g.stopped(row)
		emit("leader.replication.origin_changed", map[bool]float64{true: 1}[stopped],
			telemetry.Label{Name: "datacenter", Value: row.Source.Datacenter}, telemetry.Label{Name: "role", Value: row.Source.Role})
	}
}

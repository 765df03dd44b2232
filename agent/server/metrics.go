package server

import (
	"context"
	"net"
	"strconv"
	"sync"
	"time"

	"lictor/catalog"
	"lictor/internal/acl"
	"lictor/internal/foundation/telemetry"
	"lictor/internal/mesh/ca"
	"lictor/internal/mesh/configentry"
	"lictor/internal/rpc"
	"lictor/internal/state"
	"lictor/internal/view"
	"lictor/kv"
	"lictor/raftstore"
)

// startMetrics reports the metrics that every server derives from the replicated state and from its peers.
func (s *Server) startMetrics() {
	lookups := catalog.NewLookupCounters(s.Metrics)
	view.Observe(s.Views, catalog.ServiceNodesQuery, lookups.Count)
	view.Observe(s.Views, catalog.ServiceHealthQuery, lookups.CountHealth)
	s.Metrics.Collect((&stateGauges{db: s.Raft.DB(), datacenter: s.Settings.Node.Datacenter}).collect)
	gauges := featureGauges{s.Raft}
	s.Metrics.Collect(gauges.caExpiry)
	s.Metrics.Collect(gauges.peering)
	s.Metrics.Collect(s.services.quotas.Gauges)
	s.Metrics.Collect(s.services.top.Queues.Gauges)
	s.Metrics.Collect(s.services.verify.Gauges)
	s.Metrics.Collect(s.services.kvReplicationGauges)
	s.Metrics.Collect(func(emit telemetry.Emit) {
		if s.Raft.IsLeader() {
			s.services.origins.Gauges(emit)
		}
	})
	s.startBackupMetrics(s.Metrics)
	s.Metrics.Collect(gauges.healthHistory)
	s.Metrics.Collect(gauges.kvHistory)
	s.Metrics.Collect(func(emit telemetry.Emit) {
		emit("catalog.maintenance.pending", float64(catalog.PendingMaintenanceCount(s.Raft.DB().ReadUnwatched())))
	})
	if s.Settings.Enrollment.Enabled {
		s.Metrics.GaugeFunc("agent.enrollment.primary_overdue", func() float64 { return s.services.federator.SyncOverdue().Seconds() })
	}
	s.Go(func() { s.leaderLoop.reportHealthAsFollower(s.Context) })
}

// featureGauges reads the gauges of single features from the replicated state.
type featureGauges struct{ node *raftstore.Node }

// caExpiry emits the seconds until the active CA root, or its chain, and the certificate that signs leaves expire.
func (g featureGauges) caExpiry(emit telemetry.Emit) {
	tx := g.node.DB().ReadUnwatched()
	for root := range ca.RootTable.All(tx) {
		if root.Active {
			emit("mesh.active-root-ca.expiry", time.Until(root.Expiry()).Seconds())
		}
	}
	if issuer, err := ca.ActiveIssuer(tx); err == nil {
		emit("mesh.active-signing-ca.expiry", time.Until(issuer.Cert.NotAfter).Seconds())
		emit("mesh.active-signing-ca.lifetime", issuer.Cert.NotAfter.Sub(issuer.Cert.NotBefore).Seconds())
	}
}

// MeshRoot returns the active root of the mesh CA, or nil if there is none or the mesh is disabled. It may be called during Open.
func (s *Server) MeshRoot() *ca.Root {
	if db := s.openState.Load(); db != nil && s.Settings.Mesh.Connect.Enabled {
		for root := range ca.RootTable.All(db.ReadUnwatched()) {
			if root.Active {
				return root
			}
		}
	}
	return nil
}

// countedListener counts accepted connections.
type countedListener struct {
	net.Listener
	count *telemetry.Counter
}

// CountAccepts wraps l to count accepted connections.
func CountAccepts(l net.Listener, count *telemetry.Counter) net.Listener {
	return countedListener{l, count}
}

// Accept implements net.Listener.
func (l countedListener) Accept() (net.Conn, error) {
	conn, err := l.Listener.Accept()
	if err == nil {
		l.count.Inc()
	}
	return conn, err
}

// callCounts holds the server's RPC metrics.
type callCounts struct {
	node             *raftstore.Node
	requests, failed *telemetry.Counter
	took             *telemetry.Samples
	timed            *telemetry.Switch // took is hidden unless prefix_filter enables it
}

func newCallCounts(node *raftstore.Node, r *telemetry.Registry) *callCounts {
	const took = "rpc.server.call"
	return &callCounts{node, r.Counter("rpc.request"), r.Counter("rpc.request_error"),
		r.Samples(took, "method", "errored", "request_type", "rpc_type", "leader"), r.Switch(took)}
}

// start returns the time for observeCall, which is zero if RPCs are not timed.
func (c *callCounts) start() time.Time {
	if c.timed.On() {
		return time.Now()
	}
	return time.Time{}
}

// finished counts an RPC from another agent. Cancellation by the caller is not an error.
func (c *callCounts) finished(ctx context.Context, err error) {
	c.requests.Inc()
	if err != nil && ctx.Err() == nil {
		c.failed.Inc()
	}
}

// observeCall records an RPC's duration.
func (c *callCounts) observeCall(traits *rpc.Traits, rpcType string, start time.Time, err error) {
	if start.IsZero() {
		return
	}
	method, requestType := traits.Name, "write"
	if traits == &unknownTraits {
		method, requestType = "unreported", "unreported"
	} else if traits.ReadOnly {
		requestType = "read"
	}
	c.took.With(method, strconv.FormatBool(err != nil), requestType, rpcType, strconv.FormatBool(c.node.IsLeader())).Since(start)
}

// stateGauges reports the size of the replicated state. Counting is expensive, so it runs only after a change and at most 1% of
// the time.
type stateGauges struct {
	db         *state.DB
	datacenter string

	mu        sync.Mutex // guards the fields below
	usage     catalog.Usage
	keys      int
	entries   map[string]int // by kind
	index     uint64         // state index of the counts, or 0
	nextCount time.Time      // earliest next count
}

func (g *stateGauges) collect(emit telemetry.Emit) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.count(time.Now())
	dc := telemetry.Label{Name: "datacenter", Value: g.datacenter}
	emit("state.nodes", float64(g.usage.Nodes), dc)
	emit("state.services", float64(g.usage.Services), dc)
	emit("state.service_instances", float64(g.usage.ServiceInstances), dc)
	emit("state.billable_service_instances", float64(g.usage.BillableServiceInstances), dc)
	emit("state.kv_entries", float64(g.keys), dc)
	for kind, n := range g.usage.ConnectServiceInstances {
		emit("state.connect_instances", float64(n), dc, telemetry.Label{Name: "kind", Value: kind})
	}
	for _, kind := range configentry.Kinds() {
		emit("state.config_entries", float64(g.entries[kind]), dc, telemetry.Label{Name: "kind", Value: kind})
	}
}

// count refreshes the counts if due. The caller holds mu.
func (g *stateGauges) count(now time.Time) {
	tx := g.db.ReadUnwatched()
	index := max(tx.Changed(kv.Entries.Name(), configentry.Entries.Name()), catalog.Changed(tx), 1)
	if index == g.index || now.Before(g.nextCount) {
		return
	}
	usage, _, err := new(catalog.Service).Usage(tx, acl.AllowAll(), new(catalog.Count))
	if err != nil {
		return
	}
	g.usage, g.index, g.keys, g.entries = usage, index, kv.Entries.Count(tx, ""), map[string]int{}
	for e := range configentry.Entries.All(tx) {
		g.entries[e.Kind]++
	}
	end := time.Now()
	g.nextCount = end.Add(100 * end.Sub(now))
}

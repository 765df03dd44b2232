package server

import (
	"context"
	"io"
	"net"
	"strconv"
	"sync"
	"time"

	"lictor/agent/router"
	"lictor/catalog"
	"lictor/internal/acl"
	"lictor/internal/mesh/ca"
	"lictor/internal/mesh/configentry"
	"lictor/internal/rpc"
	"lictor/internal/state"
	"lictor/internal/telemetry"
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
	s.Metrics.Collect(s.caExpiry)
	s.Metrics.Collect(s.healthHistoryGauges)
	s.Metrics.Collect(s.kvHistoryGauges)
	s.Metrics.Collect(func(emit telemetry.Emit) {
		if tx := s.Raft.DB().Read().Unwatched(); raftstore.RequiredFeatures.Get(tx, catalog.MaintenanceFeature) != nil {
			emit("catalog.maintenance.pending", float64(catalog.PendingMaintenanceCount(tx)))
		}
	})
	s.Go(func() { s.leaderLoop.reportHealthAsFollower(s.Context) })
}

// caExpiry emits the seconds until the active CA root and the certificate that signs leaves expire.
func (s *Server) caExpiry(emit telemetry.Emit) {
	tx := s.Raft.DB().Read().Unwatched()
	for root := range ca.RootTable.All(tx) {
		if root.Active {
			emit("mesh.active-root-ca.expiry", time.Until(root.NotAfter).Seconds())
		}
	}
	if issuer, err := ca.ActiveIssuer(tx); err == nil {
		emit("mesh.active-signing-ca.expiry", time.Until(issuer.Cert.NotAfter).Seconds())
	}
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
	requests, failed *telemetry.Counter
	took             *telemetry.Samples // hidden unless enabled by prefix_filter
}

func newCallCounts(r *telemetry.Registry) *callCounts {
	return &callCounts{r.Counter("rpc.request"), r.Counter("rpc.request_error"),
		r.Samples("rpc.server.call", "method", "errored", "request_type", "rpc_type", "leader")}
}

// observeCall records an RPC's duration. kind is the rpc_type label.
func (s *Server) observeCall(method, kind string, start time.Time, err *error) {
	requestType := s.requestType(method)
	if requestType == "unreported" {
		method = requestType // unknown methods must not create label values
	}
	s.count.took.With(method, strconv.FormatBool(*err != nil), requestType, kind, strconv.FormatBool(s.Raft.IsLeader())).Since(start)
}

// requestType returns the request_type label of a method.
func (s *Server) requestType(method string) string {
	kind, ok := s.Registry.Traits(method)
	switch {
	case method == router.FetchMethod || ok && (kind.AnyServer || kind.Idempotent):
		return "read"
	case ok:
		return "write"
	}
	return "unreported"
}

// meteredHandler adds metrics to the RPC handler.
type meteredHandler struct{ next *handler }

// Call implements rpc.Handler.
func (s *meteredHandler) Call(ctx context.Context, r *rpc.Request) (reply []byte, err error) {
	defer s.next.server.observeCall(r.Method, "net/rpc", time.Now(), &err)
	reply, err = s.next.Call(ctx, r)
	s.counted(ctx, err)
	return reply, err
}

// Stream implements rpc.Handler.
func (s *meteredHandler) Stream(ctx context.Context, r *rpc.Request, send func([]byte) error) error {
	err := s.next.Stream(ctx, r, send)
	s.counted(ctx, err)
	return err
}

// Transfer implements rpc.Handler.
func (s *meteredHandler) Transfer(ctx context.Context, r *rpc.Request, body io.Reader, reply io.Writer) error {
	err := s.next.Transfer(ctx, r, body, reply)
	s.counted(ctx, err)
	return err
}

// counted counts a finished RPC. Cancellation by the caller is not an error.
func (s *meteredHandler) counted(ctx context.Context, err error) {
	s.next.server.count.requests.Inc()
	if err != nil && ctx.Err() == nil {
		s.next.server.count.failed.Inc()
	}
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
	tx := g.db.Read().Unwatched()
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

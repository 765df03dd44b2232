package external

import (
	"context"
	"crypto/tls"
	"log/slog"
	"net/netip"
	"slices"
	"time"

	"lictor/catalog"
	"lictor/health"
	"lictor/internal/retry"
	"lictor/internal/rpc"
	"lictor/internal/state"
	"lictor/internal/telemetry"
)

const (
	// rpcTimeout limits each call to the leader. It is below leaseTime, so that a server stops its checks before others get them.
	rpcTimeout = 3 * time.Second
	// maxFirstDelay limits the time until a check first runs, so that a long interval does not delay a takeover.
	maxFirstDelay = 3 * time.Second
)

// Config configures a Runner.
type Config struct {
	ServerID, ServerName string
	DB                   *state.DB  // this server's state
	Caller               rpc.Caller // reaches the leader
	Log                  *slog.Logger
	Metrics              *telemetry.Registry

	AllowedNetworks []netip.Prefix
	// Dial, if set, replaces the operating system's network, and with it AllowedNetworks.
	Dial     health.DialFunc
	AgentTLS func() *tls.Config // see health.Config; only its CAs are used

	Thresholds     health.Thresholds // for checks that set none
	OutputMaxSize  int               // check_output_max_size
	UpdateInterval time.Duration     // check_update_interval: the least time between two writes that change only the output
	DiscardOutput  func() bool       // discard_check_output
	DeregisterMin  time.Duration     // the shortest deregister_critical_service_after
}

// A Runner runs one server's share of the checks and reports their results. Only Run's goroutine uses its fields.
type Runner struct {
	Config
	checks  *checkSet
	servers []string // the assignment that checks reflects
	index   uint64   // lastChange of the state that checks reflects
	esm     bool     // the warning about consul-esm has been logged
	failure string   // the last logged error of a report

	running  *telemetry.Gauge
	reported *telemetry.Counter
}

// NewRunner returns a Runner that is idle until Run is called.
func NewRunner(c Config) *Runner {
	if c.Dial == nil {
		c.Dial = allowListDialer(c.AllowedNetworks, c.Metrics.Counter("external_checks.refused"))
	}
	return &Runner{Config: c, running: c.Metrics.Gauge("external_checks.running"), reported: c.Metrics.Counter("external_checks.reported")}
}

// Run runs checks until ctx is done.
func (r *Runner) Run(ctx context.Context) {
	r.checks = newCheckSet(&r.Config)
	defer r.checks.close()
	for ctx.Err() == nil {
		backlog := r.round(ctx)
		r.running.Set(float64(r.checks.len()))
		if !backlog {
			_ = retry.Sleep(ctx, renewInterval) // the loop's condition handles ctx
		}
	}
}

// round renews the lease, reports results and updates the set of checks. It reports whether more results are waiting.
//
// The order matters. A server that is cut off sees its targets fail too, so results are collected first and sent only if the
// renewal after them succeeds. If it fails, the checks are stopped and their results discarded.
func (r *Runner) round(ctx context.Context) (backlog bool) {
	results := r.checks.changes(r.DB.Read().Unwatched(), catalog.MaxCheckResults)
	assignment, err := call(ctx, r.Caller, RenewMethod, &Lease{ServerID: r.ServerID, Name: r.ServerName, Checks: r.checks.len()})
	if err != nil {
		if n := r.checks.len(); n > 0 && ctx.Err() == nil {
			r.Log.Warn("stopped external checks until the leader is reachable", "checks", n, "error", err)
		}
		r.assign(nil)
		return false
	}
	if len(assignment.Servers) == 0 { // a new leader is still collecting leases
		return false
	}
	reported := len(results) > 0 && r.report(ctx, results)
	r.assign(assignment.Servers)
	return reported && len(results) == catalog.MaxCheckResults
}

func call[A, R any](ctx context.Context, caller rpc.Caller, m rpc.Method[A, R], args *A) (R, error) {
	ctx, cancel := context.WithTimeout(ctx, rpcTimeout)
	defer cancel()
	return m.Call(ctx, caller, rpc.Header{}, args)
}

// report sends results to the leader, and reports whether it wrote them. Those that do not reach the catalog are sent again.
func (r *Runner) report(ctx context.Context, results []catalog.CheckResult) bool {
	written, err := call(ctx, r.Caller, ReportMethod, &Report{ServerID: r.ServerID, Results: results})
	if err != nil {
		if err.Error() != r.failure && ctx.Err() == nil {
			r.Log.Warn("failed to store the results of external checks", "error", err)
		}
		r.failure = err.Error()
		return false
	}
	r.failure = ""
	r.reported.Add(float64(len(results)))
	// A follower must see its own writes, or it would send the same results again.
	r.awaitChange(ctx, results[0])
	return written
}

// awaitChange waits briefly until this server's state has a newer version of the result's check.
func (r *Runner) awaitChange(ctx context.Context, result catalog.CheckResult) {
	ctx, cancel := context.WithTimeout(ctx, renewInterval/2)
	defer cancel()
	tx := r.DB.Read()
	if c := catalog.FindCheck(tx, result.Node, result.CheckID); c != nil && c.ModifyIndex == result.ModifyIndex {
		_ = tx.Watch().Wait(ctx) // a repeated result has no effect
	}
}

// assign makes this server run its share of the checks among servers.
func (r *Runner) assign(servers []string) {
	tx := r.DB.Read().Unwatched()
	index := lastChange(tx)
	if index == r.index && slices.Equal(servers, r.servers) {
		return
	}
	r.index, r.servers = index, servers
	owned := map[string]check{}
	for c := range checksToRun(tx) {
		if key := checkKey(c.node, c.id); owner(servers, key) == r.ServerID {
			owned[key] = c
		}
	}
	r.checks.replace(tx, owned)
	esm := hasESM(tx)
	if esm && !r.esm {
		r.Log.Warn("consul-esm is registered while external_checks is enabled, so both run the same checks and overwrite each other's results: stop consul-esm or disable external_checks")
	}
	r.esm = esm
}

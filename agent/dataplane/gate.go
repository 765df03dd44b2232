package dataplane

import (
	"cmp"
	"context"
	"math/rand/v2"
	"net/url"
	"path"
	"strings"
	"sync/atomic"
	"time"

	"github.com/hashicorp/consul/proto-public/pbserverdiscovery"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/peer"
	"google.golang.org/grpc/status"

	"lictor/agent/audit"
	"lictor/internal/foundation/retry"
	"lictor/internal/foundation/shorten"
	"lictor/internal/foundation/telemetry"
	"lictor/internal/grpcserver"
	"lictor/internal/rpc"
	"lictor/internal/top"
	"lictor/internal/view"
)

const (
	// maxWaiting limits the calls that wait. As many again are reserved for valid tokens, because anyone can make the others.
	maxWaiting = 4096
	// maxOutage is how long a call waits for a leader. A call waits for a limit as long as its client does.
	maxOutage     = 2 * time.Minute
	maxAuditField = 1 << 10
)

// GateConfig holds the dependencies of a Gate.
type GateConfig struct {
	Authenticator
	// Admit applies the access rules and rate limits of the HTTP API.
	Admit func(write bool, path, remoteAddr string) error
	// Audit records the start of a call, and returns the function that records its outcome.
	Audit   func(ctx context.Context, token string, r audit.Request) func(audit.Response)
	Views   *view.Views
	Meter   *top.Meter // may be nil
	Metrics *telemetry.Registry
}

// A Gate audits, limits and counts calls like HTTP requests, except that a limited call waits instead of failing.
type Gate struct {
	GateConfig
	waiting atomic.Int64
}

// NewGate returns a Gate and registers its metrics.
func NewGate(c GateConfig) *Gate {
	g := &Gate{GateConfig: c}
	c.Metrics.GaugeFunc("dataplane.calls_waiting", func() float64 { return float64(g.waiting.Load()) })
	return g
}

// A call describes one gRPC call to the gate.
type call struct {
	token, datacenter string
	writes            string            // the path of the HTTP endpoint that does the same write; "" for a read
	arguments         map[string]string // for the audit log; never secrets
	waitsForLeader    bool
	// stream, if set, runs once after the call has succeeded, and so no longer waits.
	stream func(context.Context) error
}

// serve runs do, again after each error that the call waits out, and returns a gRPC status.
func (g *Gate) serve(ctx context.Context, c call, do func(context.Context, rpc.Header) error) (err error) {
	start, r := time.Now(), c.describe(ctx)
	header := rpc.Header{Token: c.token, Datacenter: c.datacenter, Source: cmp.Or(hostOf(ctx), "127.0.0.1")}
	finish := g.Audit(ctx, c.token, r)
	if g.Meter != nil {
		trace := g.Meter.Start(ctx, header.Source, "")
		defer trace.End()
		defer trace.Describe("gRPC "+r.Operation, c.token, c.writes != "", top.Subject{}) // unless an RPC or query has named it
		ctx = trace
	}
	admitted := false
	err = statusOf(g.retry(ctx, c, func() error {
		if !admitted {
			if err := g.Admit(c.writes != "", cmp.Or(c.writes, r.Endpoint), r.RemoteAddr); err != nil {
				return err
			}
			admitted = true
		}
		return do(ctx, header)
	}))
	if err == nil && c.stream != nil {
		err = statusOf(c.stream(ctx))
	}
	code := status.Code(err).String()
	finish(audit.Response{Status: code})
	g.Metrics.Sample("dataplane.call", telemetry.Label{Name: "method", Value: r.Operation}, telemetry.Label{Name: "status", Value: code}).Since(start)
	return err
}

func (c call) describe(ctx context.Context) audit.Request {
	method, _ := grpc.Method(ctx)
	r := audit.Request{Operation: path.Base(method), Endpoint: method, Datacenter: shorten.Text(c.datacenter, maxAuditField), Query: url.Values{},
		UserAgent: shorten.Text(strings.Join(metadata.ValueFromIncomingContext(ctx, "user-agent"), " "), maxAuditField)}
	if p, ok := peer.FromContext(ctx); ok {
		r.RemoteAddr = p.Addr.String()
	}
	for name, value := range c.arguments {
		r.Query[name] = []string{shorten.Text(value, maxAuditField)}
	}
	return r
}

func (g *Gate) retry(ctx context.Context, c call, attempt func() error) error {
	err := attempt()
	if !c.waitsFor(err, 0) {
		return err
	}
	defer g.waiting.Add(-1)
	if n := g.waiting.Add(1); n > 2*maxWaiting || (n > maxWaiting && !g.isRealToken(ctx, c.token)) {
		return status.Errorf(codes.Unavailable, "too many calls are waiting: %v", err)
	}
	for available := time.Now(); c.waitsFor(err, time.Since(available)); err = attempt() {
		wait := min(rpc.RetryAfter(err), 3*time.Second) // an operator may lift the limit
		if retry.Sleep(ctx, wait/2+rand.N(wait)) != nil {
			if cause, ok := status.FromError(context.Cause(ctx)); ok { // the pod was sent away
				return cause.Err()
			}
			break
		}
		if rpc.CodeOf(err) == rpc.Limited {
			available = time.Now()
		}
	}
	return err
}

// waitsFor reports whether the call is tried again after err. outage is for how long it has failed for other reasons than a limit.
func (c call) waitsFor(err error, outage time.Duration) bool {
	if _, final := status.FromError(err); final {
		return false
	}
	return rpc.CodeOf(err) == rpc.Limited || (c.waitsForLeader && outage < maxOutage && status.Code(statusOf(err)) == codes.Unavailable)
}

func (g *Gate) isRealToken(ctx context.Context, token string) bool {
	az, err := g.Resolve(ctx, token)
	return err == nil && az.Accessor() != ""
}

// countRead applies token quotas to a call that runs no query. It needs no leader, so that pods can connect during an outage.
func (g *Gate) countRead(ctx context.Context, h rpc.Header) error {
	method, _ := grpc.Method(ctx)
	traits := &rpc.Traits{Name: path.Base(method), ReadOnly: true, AnyServer: true, Stateless: true, Barrier: rpc.NoBarrier}
	permit, err := g.Views.Admit(ctx, view.Admission{Header: h, Traits: traits})
	permit.Release()
	if rpc.CodeOf(err) != rpc.Limited {
		return nil // the caller authenticates the token
	}
	return err
}

// A GatedDiscovery passes WatchServers through a Gate.
type GatedDiscovery struct {
	Gate      *Gate
	Discovery *Discovery
}

// WatchServers counts as one read. It takes none of the token's blocking queries, which the pod's xDS stream needs.
func (d GatedDiscovery) WatchServers(req *pbserverdiscovery.WatchServersRequest, stream pbserverdiscovery.ServerDiscoveryService_WatchServersServer) error {
	token := grpcserver.Token(stream.Context())
	watch := func(ctx context.Context) error {
		if trace := top.TraceOf(ctx); trace != nil {
			trace.Describe("gRPC WatchServers", token, false, top.Subject{})
			trace.Block()
		}
		return d.Discovery.WatchServers(req, stream)
	}
	return d.Gate.serve(stream.Context(), call{token: token, stream: watch}, d.Gate.countRead)
}

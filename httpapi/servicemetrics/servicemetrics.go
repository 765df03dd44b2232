// Package servicemetrics reads the traffic of a mesh service from Prometheus, for the topology of the web UI. It runs fixed queries
// for the metrics of Envoy and of the built-in proxy, and returns only parsed numbers and names. The caller applies ACLs.
package servicemetrics

import (
	"context"
	"errors"
	"log/slog"
	"maps"
	"net/http"
	"sync"
	"time"

	"lictor/internal/foundation/ratelimit"
	"lictor/internal/foundation/sys/httptransport"
)

const (
	timeout       = 8 * time.Second  // for one report, including its wait for a slot
	cacheTime     = 10 * time.Second // for a report or an error
	maxEntries    = 64               // reports that are cached or in flight
	maxConcurrent = 4                // requests to Prometheus
)

// Errors that mean that Prometheus is slow.
var (
	ErrTimeout = errors.New("no response from Prometheus within " + timeout.String())
	ErrBusy    = errors.New("too many queries are waiting for Prometheus; try again later")
)

// Config configures a Reader. Only Header is optional.
type Config struct {
	BaseURL    string      // of Prometheus, without /api/v1
	Header     http.Header // sent with each request
	Datacenter string      // the agent's, which is assumed for metrics that name none
	Log        *slog.Logger
}

// A Reader queries Prometheus and caches the reports.
type Reader struct {
	config    Config
	ctx       context.Context
	transport http.RoundTripper
	slots     chan struct{}
	warnings  *ratelimit.Throttle

	mu      sync.Mutex // guards entries and entry.expires
	entries map[endpoint]*entry
}

type entry struct {
	expires time.Time     // zero while the queries are in flight
	done    chan struct{} // closed after report and err are set
	report  Report
	err     error
}

// New returns a Reader whose queries end with ctx at the latest.
func New(ctx context.Context, c Config) *Reader {
	return &Reader{
		config: c, ctx: ctx, transport: httptransport.New(httptransport.Config{Timeout: timeout, Proxy: http.ProxyFromEnvironment}),
		slots: make(chan struct{}, maxConcurrent), warnings: ratelimit.NewThrottle(time.Minute), entries: map[endpoint]*entry{},
	}
}

// Read returns the traffic of a service in a datacenter. Neither name may be empty. Callers share the report and must not modify it.
// An error contains nothing of the configuration, and no text from Prometheus.
func (r *Reader) Read(ctx context.Context, service, datacenter string) (Report, error) {
	e := r.entryFor(endpoint{name: service, datacenter: datacenter})
	if e == nil {
		return Report{}, ErrBusy
	}
	select {
	case <-e.done:
		return e.report, e.err
	case <-ctx.Done():
		return Report{}, ctx.Err()
	}
}

// entryFor returns the cached entry or starts a new one. It returns nil if the cache is full of queries in flight.
func (r *Reader) entryFor(service endpoint) *entry {
	r.mu.Lock()
	defer r.mu.Unlock()
	now := time.Now()
	maps.DeleteFunc(r.entries, func(_ endpoint, e *entry) bool { return !e.expires.IsZero() && now.After(e.expires) })
	if e := r.entries[service]; e != nil {
		return e
	}
	for key, e := range r.entries {
		if len(r.entries) >= maxEntries && !e.expires.IsZero() {
			delete(r.entries, key)
		}
	}
	if len(r.entries) >= maxEntries {
		return nil
	}
	e := &entry{done: make(chan struct{})}
	r.entries[service] = e
	go r.fill(e, service) // ends within the timeout
	return e
}

func (r *Reader) fill(e *entry, service endpoint) {
	ctx, cancel := context.WithTimeout(r.ctx, timeout)
	defer cancel()
	report, err := r.fetch(ctx, service)
	if err != nil && r.ctx.Err() == nil && r.warnings.Allow("query") {
		r.config.Log.Warn("failed to query Prometheus at ui_config.metrics_proxy.base_url", "error", err)
	}
	e.report, e.err = report, publicError(ctx, err)
	r.mu.Lock()
	e.expires = time.Now().Add(cacheTime)
	r.mu.Unlock()
	close(e.done)
}

func (r *Reader) fetch(ctx context.Context, service endpoint) (Report, error) {
	select {
	case r.slots <- struct{}{}:
		defer func() { <-r.slots }()
	case <-ctx.Done():
		return Report{}, ctx.Err()
	}
	q := query{service: service, agentDatacenter: r.config.Datacenter}
	now := time.Now()
	current, err := r.post(ctx, "query", q.current(now))
	if err != nil {
		return Report{}, err
	}
	history, err := r.post(ctx, "query_range", q.history(now))
	if err != nil {
		return Report{}, err
	}
	return q.report(current, history), nil
}

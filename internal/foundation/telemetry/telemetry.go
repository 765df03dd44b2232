// Package telemetry collects metrics and exports them as Prometheus text, as Consul's JSON in ten-second intervals, and
// to statsd, statsite and DogStatsD.
//
// Callers obtain handles from a Registry once and reuse them on hot paths. Values are cumulative and atomic. Each
// reader computes its own deltas, so readers do not interfere with writers or each other.
package telemetry

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"lictor/internal/foundation/problem"
)

const (
	// Interval is the aggregation interval of the JSON format.
	Interval = 10 * time.Second

	// maxSeriesPerName limits the label sets of one name. Further ones share a series whose label values are all Overflow.
	maxSeriesPerName = 256

	// maxSeries is the number of series of one kind after which new names share a series named Overflow, because libraries can
	// build metric names from their input.
	maxSeries = 4096
)

// Overflow is the label value or name of the series that absorbs updates beyond a cardinality limit.
const Overflow = "other"

// Config configures a Registry. See DefaultConfig for the defaults.
type Config struct {
	// Prefix (metrics_prefix) is the first part of each name. Empty means "consul".
	Prefix string
	// DisableHostname (disable_hostname) omits the hostname from gauge names.
	DisableHostname bool
	// Hostname overrides the hostname reported by the OS.
	Hostname string
	// FilterDefault (filter_default) allows names that match no PrefixFilter rule.
	FilterDefault bool
	// PrefixFilter (prefix_filter) lists prefixes of full names, each after + (allow) or - (deny). The longest match wins.
	PrefixFilter []string

	// StatsdAddress (UDP), StatsiteAddress (TCP) and DogstatsdAddr (UDP or unix:///path) are the host:port addresses that metrics
	// are pushed to. Empty disables the sink.
	StatsdAddress   string
	StatsiteAddress string
	DogstatsdAddr   string
	// DogstatsdTags (dogstatsd_tags) are sent with each line to DogstatsdAddr, as "key:value".
	DogstatsdTags []string
	// RetryFailedConnection (retry_failed_connection) lets Start succeed while a collector is unreachable.
	RetryFailedConnection bool

	// PrometheusRetention (prometheus_retention_time) is how long a Raft leader gauge is exported after its last update; 0 is
	// forever. The Prometheus format is always on. When this is set, it has Consul's gauge names and HTTP path labels.
	// See also ReplaceableCounters.
	PrometheusRetention time.Duration
	// EnableHostMetrics (enable_host_metrics) adds gauges of the host's memory, CPU, disk and uptime.
	EnableHostMetrics bool
	// HostDisk is a path on the file system that the disk gauges describe. Empty means "/".
	HostDisk string

	// MaxSeriesPerName replaces the limit of 256 label sets for Counter, Gauge and Sample, if the caller has a limit of its own.
	MaxSeriesPerName int

	// Log receives warnings about collectors. It may be nil.
	Log      *slog.Logger
	Problems *problem.Tracker
}

// DefaultConfig returns the defaults of the telemetry configuration block.
func DefaultConfig() Config {
	return Config{Prefix: "consul", FilterDefault: true, RetryFailedConnection: true}
}

// Registry holds the metrics of an agent or proxy. A nil Registry returns nil handles, whose methods do nothing, so telemetry is optional.
type Registry struct {
	cfg     Config
	log     *slog.Logger
	started time.Time
	filter  atomic.Pointer[filter]

	counters store[Counter]
	gauges   store[Gauge]
	samples  store[Sample]

	// collectMu guards collectors, which only grows.
	collectMu  sync.Mutex
	collectors []func(Emit)

	exporter  *exporter
	installed *installation

	// intervalMu guards lastEnd, intervalDone and the interval state of each series.
	intervalMu   sync.Mutex
	lastEnd      time.Time
	intervalDone chan struct{}

	stop context.CancelFunc
	done sync.WaitGroup
}

// New returns a Registry with the runtime gauges and, if enabled, the host gauges. It fails on a PrefixFilter rule without a sign.
func New(cfg Config) (*Registry, error) {
	if cfg.Prefix == "" {
		cfg.Prefix = "consul"
	}
	if cfg.HostDisk == "" {
		cfg.HostDisk = "/"
	}
	if err := fillHostname(&cfg); err != nil {
		return nil, err
	}
	r := &Registry{cfg: cfg, log: cfg.Log, started: time.Now(), intervalDone: make(chan struct{})}
	if r.log == nil {
		r.log = slog.New(slog.DiscardHandler)
	}
	r.counters.newSeries = func(id seriesID) *Counter { return &Counter{seriesID: id} }
	r.gauges.newSeries = func(id seriesID) *Gauge { return &Gauge{seriesID: id} }
	r.samples.newSeries = newSample
	limit := cmp.Or(cfg.MaxSeriesPerName, maxSeriesPerName)
	r.counters.maxPerName, r.gauges.maxPerName, r.samples.maxPerName = limit, limit, limit
	if err := r.SetFilter(cfg.FilterDefault, cfg.PrefixFilter); err != nil {
		return nil, err
	}
	r.exporter = newExporter(r)
	r.Collect(newRuntimeStats(r.Sample("runtime.gc_pause_ns")).collect)
	if cfg.EnableHostMetrics {
		r.Collect(newHostStats(cfg.HostDisk).collect)
	}
	return r, nil
}

func fillHostname(cfg *Config) error {
	if cfg.DisableHostname || cfg.Hostname != "" {
		return nil
	}
	name, err := os.Hostname()
	if err != nil {
		return fmt.Errorf("host name: %w", err)
	}
	cfg.Hostname = name
	return nil
}

// Start starts the goroutines that end intervals and push metrics. It fails only if a collector is unreachable and
// RetryFailedConnection is off.
func (r *Registry) Start() error {
	ctx, cancel := context.WithCancel(context.Background())
	p, err := newPusher(ctx, r)
	if err != nil {
		cancel()
		return err
	}
	r.stop = cancel
	r.done.Go(func() { r.runIntervals(ctx) })
	if p != nil {
		r.done.Go(func() { p.run(ctx) })
	}
	return nil
}

// Stop waits for the goroutines to exit and undoes Install. Handles stay usable. Stop is idempotent and does not require Start.
func (r *Registry) Stop() {
	if r.stop != nil {
		r.stop()
	}
	r.done.Wait()
	r.uninstall()
}

// SetFilter replaces the prefix filter, for example on a configuration reload.
func (r *Registry) SetFilter(byDefault bool, rules []string) error {
	f, err := newFilter(byDefault, rules, r.cfg.Prefix)
	if err != nil {
		return err
	}
	r.filter.Store(f)
	return nil
}

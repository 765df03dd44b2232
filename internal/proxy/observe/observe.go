// Package observe reports the built-in proxy's traffic as Prometheus metrics and access logs.
package observe

import (
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	"lictor/catalog"
)

// A Request describes a finished HTTP request.
type Request struct {
	Inbound                     bool
	Source, Upstream            string // inbound: the caller and the local service; outbound: the local service and the upstream's name
	Service, Subset, Datacenter string // outbound: the target that was chosen, if any
	Client, Instance            string // addresses

	Method, Host, Target, Protocol string // Target is the path and query
	RequestHeader, ResponseHeader  http.Header

	Status                   int // 0 if the client left before a response
	GRPCStatus               string
	Start                    time.Time
	Duration                 time.Duration
	BytesReceived, BytesSent int64
	Attempts                 int
	RetryRefused             bool   // by the retry budget
	Failure                  string // "" or one of: denied, bad_request, no_instance, connect_failure, overflow, timeout, reset, client_closed
}

// Options holds the command's flags, which override Settings.
type Options struct {
	MetricsAddr    string
	AccessLog      string    // a path, or "-" for Stdout
	Stdout, Stderr io.Writer // nil discards
}

// Settings holds the values of the proxy's registration and of proxy-defaults.
type Settings struct {
	PrometheusAddr string
	AccessLogs     catalog.AccessLogs
}

// An Observer holds one proxy's metrics and access log. One goroutine calls Configure, StopMetrics and Close. The other methods are safe for
// concurrent use, also after Close, and never wait for I/O.
type Observer struct {
	options   Options
	log       *slog.Logger
	metrics   *metrics
	accessLog atomic.Pointer[accessLog] // nil if disabled

	// Only that goroutine uses these.
	settings       Settings
	metricsStopped bool
	server         *metricsServer // nil if disabled
	flushing       sync.WaitGroup // replaced access logs
}

// New returns an Observer, which the caller must close. It fails if the address or file of o cannot be opened.
func New(o Options, log *slog.Logger) (*Observer, error) {
	m, err := newMetrics(log)
	if err != nil {
		return nil, err
	}
	observer := &Observer{options: o, log: log, metrics: m}
	if o.MetricsAddr != "" {
		observer.server, err = serveMetrics(o.MetricsAddr, m.registry.Prometheus(), log)
		if err != nil {
			return nil, fmt.Errorf("-metrics-addr: %w", err)
		}
	}
	if err := observer.openFlagAccessLog(); err != nil {
		observer.Close()
		return nil, fmt.Errorf("-access-log: %w", err)
	}
	return observer, nil
}

// Configure applies the settings that have changed. It logs a warning for those that it cannot apply.
func (o *Observer) Configure(s Settings) {
	if !o.metricsStopped && o.options.MetricsAddr == "" && s.PrometheusAddr != o.settings.PrometheusAddr {
		o.stopServer()
		if s.PrometheusAddr != "" {
			o.server = serveMetricsWithRetries(s.PrometheusAddr, o.metrics.registry.Prometheus(), o.log)
		}
	}
	if o.options.AccessLog == "" && s.AccessLogs != o.settings.AccessLogs {
		o.configureAccessLog(s.AccessLogs)
	}
	o.settings = s
}

// Record counts and logs a request. It keeps no reference to r.
func (o *Observer) Record(r *Request) {
	o.metrics.record(r)
	if l := o.accessLog.Load(); l != nil {
		l.write(r)
	}
}

// StopMetrics frees the metrics port for the proxy that replaces this one.
func (o *Observer) StopMetrics() {
	o.stopServer()
	o.metricsStopped = true
}

// Close stops serving metrics, and waits up to a second for the access log to be written.
func (o *Observer) Close() {
	o.stopServer()
	o.setAccessLog(nil)
	o.flushing.Wait()
}

func (o *Observer) stopServer() {
	if o.server != nil {
		o.server.stop()
		o.server = nil
	}
}

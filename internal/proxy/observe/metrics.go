package observe

import (
	"log/slog"
	"net/http"
	"slices"
	"strconv"
	"time"

	"lictor/internal/foundation/telemetry"
)

// maxGRPCStatus is the highest code that gRPC defines.
const maxGRPCStatus = 16

type metrics struct {
	registry     *telemetry.Registry
	requests     seriesCache[outcome, requestSeries]
	connections  seriesCache[struct{}, connectionSeries]
	droppedLines *telemetry.Counter
}

// An outcome holds the labels that say how a request ended. Each has few possible values.
type outcome struct {
	status     int // a registered HTTP status, the first digit of another one, or 0
	grpcStatus string
	failure    string
}

// requestSeries holds the series that a request updates. Those that do not apply to its outcome are nil.
type requestSeries struct {
	requests, retries, refusedRetries, failures, grpcResponses *telemetry.Counter
	duration                                                   *telemetry.Sample
}

func newMetrics(log *slog.Logger) (*metrics, error) {
	registry, err := telemetry.New(telemetry.Config{
		DisableHostname:  true,
		PrefixFilter:     []string{"+consul.mesh.proxy"}, // the go_* metrics cover the runtime
		MaxSeriesPerName: 2 * maxNamedKeys,               // leaves room for the overflow series of seriesCache
		Log:              log,
	})
	if err != nil {
		return nil, err
	}
	m := &metrics{registry: registry, droppedLines: registry.Counter("mesh.proxy.access_log.dropped")}
	m.requests.create = m.newRequestSeries
	m.connections.create = m.newConnectionSeries
	return m, nil
}

// ReportOutdated exports how long the proxy has been unable to update its data. Each scrape calls durations.
func (o *Observer) ReportOutdated(durations func() (rules, instances time.Duration)) {
	o.metrics.registry.Collect(func(emit telemetry.Emit) {
		rules, instances := durations()
		emit("mesh.proxy.outdated", rules.Seconds(), telemetry.Label{Name: "data", Value: "rules"})
		emit("mesh.proxy.outdated", instances.Seconds(), telemetry.Label{Name: "data", Value: "instances"})
	})
}

func (m *metrics) record(r *Request) {
	names := route{r.Inbound, r.Source, r.Upstream, r.Service, r.Subset, r.Datacenter}
	s := m.requests.get(names, outcome{boundStatus(r.Status), boundGRPCStatus(r.GRPCStatus), r.Failure})
	s.requests.Inc()
	s.failures.Inc()
	s.grpcResponses.Inc()
	s.retries.Add(float64(r.Attempts - 1))
	if r.RetryRefused {
		s.refusedRetries.Inc()
	}
	s.duration.Duration(r.Duration)
}

func (m *metrics) newRequestSeries(r route, o outcome) *requestSeries {
	labels := slices.Concat(r.peerLabels(), r.targetLabels())
	with := func(name, value string) []telemetry.Label {
		return slices.Concat(labels, []telemetry.Label{{Name: name, Value: value}})
	}
	s := &requestSeries{
		requests: m.registry.Counter("mesh.proxy.requests", with("status", statusLabel(o.status))...),
		duration: m.registry.Sample("mesh.proxy.request_duration", labels...),
	}
	if !r.inbound {
		s.retries = m.registry.Counter("mesh.proxy.retries", labels...)
		s.refusedRetries = m.registry.Counter("mesh.proxy.retries_refused", labels...)
	}
	if o.failure != "" {
		s.failures = m.registry.Counter("mesh.proxy.failures", with("reason", o.failure)...)
	}
	if o.grpcStatus != "" {
		s.grpcResponses = m.registry.Counter("mesh.proxy.grpc_responses", with("grpc_status", o.grpcStatus)...)
	}
	return s
}

// boundStatus reduces an unregistered status to its first digit, because an application can send any three digits.
func boundStatus(status int) int {
	if http.StatusText(status) == "" {
		return status / 100
	}
	return status
}

func statusLabel(status int) string {
	if status > 0 && status < 10 {
		return strconv.Itoa(status) + "xx"
	}
	return strconv.Itoa(status)
}

// boundGRPCStatus replaces all but the defined codes.
func boundGRPCStatus(status string) string {
	if status == "" {
		return ""
	}
	code, err := strconv.Atoi(status)
	if err != nil || code < 0 || code > maxGRPCStatus {
		return telemetry.Overflow
	}
	return strconv.Itoa(code)
}

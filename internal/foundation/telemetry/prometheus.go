package telemetry

import (
	"net/http"
	"strings"
	"sync"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"
	"github.com/prometheus/client_golang/prometheus/promhttp"
)

// exporter is a prometheus.Collector that reads the Registry on each scrape and stores no series itself.
type exporter struct {
	r        *Registry
	registry *prometheus.Registry
	declared func() declarationIndex // parsed on first use
}

func newExporter(r *Registry) *exporter {
	e := &exporter{r: r, registry: prometheus.NewRegistry()}
	e.declared = sync.OnceValue(func() declarationIndex {
		groups, err := Declarations()
		if err != nil {
			r.log.Error("failed to load metric descriptions", "error", err)
		}
		return indexDeclarations(groups)
	})
	e.registry.MustRegister(e, collectors.NewGoCollector(), collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}))
	return e
}

// Prometheus returns the scrape handler, which also exports Go runtime and process metrics. A series that cannot be exported, for
// example because two names collide after sanitizing, is skipped without failing the scrape.
func (r *Registry) Prometheus() http.Handler {
	return promhttp.HandlerFor(r.exporter.registry, promhttp.HandlerOpts{
		ErrorHandling:      promhttp.ContinueOnError,
		DisableCompression: true,
	})
}

// Describe sends nothing, because metric names are not known in advance.
func (e *exporter) Describe(chan<- *prometheus.Desc) {}

// Collect sends all series that the filter allows.
func (e *exporter) Collect(ch chan<- prometheus.Metric) {
	r := e.r
	r.eachGauge(func(id seriesID, value float64) {
		desc, values := e.describe(id, e.gaugeName(id.name))
		send(ch, desc)(prometheus.NewConstMetric(desc, prometheus.GaugeValue, value, values...))
	})
	for _, c := range r.counters.list() {
		if r.allows(c.seriesID, false) {
			desc, values := e.describe(c.seriesID, r.fullName(c.name))
			send(ch, desc)(prometheus.NewConstMetric(desc, prometheus.CounterValue, c.read(false).sum, values...))
		}
	}
	for _, s := range e.summaries() {
		if e.declared()[s.name].Type == "histogram" {
			e.histogram(ch, s)
		} else {
			e.summary(ch, s)
		}
	}
}

// A summarySeries is a Sample prepared for a scrape. Its quantiles cover the current and the previous interval.
type summarySeries struct {
	seriesID
	total, recent histogram
}

// summaries reads the samples that the filter allows.
//
// With prometheus_retention_time, which Consul requires for this format, HTTP timers have Consul's path labels and appear once they
// are used. Without it they have the short path labels. Exporting both would count each request twice in a sum.
func (e *exporter) summaries() map[string]summarySeries {
	e.r.intervalMu.Lock()
	defer e.r.intervalMu.Unlock()
	all := map[string]summarySeries{}
	for _, s := range e.r.samples.list() {
		if !e.r.allows(s.seriesID, false) {
			continue
		}
		id, now := s.seriesID, s.read()
		if id.name == httpTimer {
			if e.r.cfg.PrometheusRetention == 0 {
				id.labels = shortPath(id.labels)
			} else if now.count == 0 {
				continue
			}
		}
		key, recent := id.key(), s.last.hist.merge(now.since(s.baseline))
		if same, ok := all[key]; ok {
			now, recent = now.merge(same.total), recent.merge(same.recent)
		}
		all[key] = summarySeries{id, now, recent}
	}
	return all
}

func (e *exporter) summary(ch chan<- prometheus.Metric, s summarySeries) {
	quantiles := map[float64]float64{}
	for _, q := range []float64{0.5, 0.9, 0.99} {
		quantiles[q] = s.recent.quantile(q)
	}
	desc, values := e.describe(s.seriesID, e.r.fullName(s.name))
	send(ch, desc)(prometheus.NewConstSummary(desc, s.total.count, s.total.sum, quantiles, values...))
}

// histogram exports a timer with buckets, which unlike quantiles can be added up across processes. The bounds are the powers of
// two from 0.25 ms to 65,536 ms, because a Sample counts those exactly.
func (e *exporter) histogram(ch chan<- prometheus.Metric, s summarySeries) {
	buckets := map[float64]uint64{}
	for bound := 0.25; bound <= 65536; bound *= 2 {
		buckets[bound] = s.total.countBelow(bound)
	}
	desc, values := e.describe(s.seriesID, e.r.fullName(s.name))
	send(ch, desc)(prometheus.NewConstHistogram(desc, s.total.count, s.total.sum, buckets, values...))
}

// gaugeName includes the hostname only if prometheus_retention_time is set, for compatibility with Consul. Otherwise it is omitted:
// Prometheus labels each target itself, and per-host metric names break dashboards.
func (e *exporter) gaugeName(name string) string {
	if e.r.cfg.PrometheusRetention > 0 {
		return e.r.nameWithHost(name)
	}
	return e.r.fullName(name)
}

func (e *exporter) describe(id seriesID, name string) (desc *prometheus.Desc, values []string) {
	names := make([]string, len(id.labels))
	values = make([]string, len(id.labels))
	for i, l := range id.labels {
		names[i], values[i] = prometheusName(l.Name), strings.ToValidUTF8(l.Value, "�")
	}
	help := id.name
	if d, ok := e.declared().find(id.name); ok {
		help = d.Help()
	}
	return prometheus.NewDesc(prometheusName(name), help, names, nil), values
}

func send(ch chan<- prometheus.Metric, desc *prometheus.Desc) func(prometheus.Metric, error) {
	return func(m prometheus.Metric, err error) {
		if err != nil {
			m = prometheus.NewInvalidMetric(desc, err)
		}
		ch <- m
	}
}

// prometheusName replaces invalid characters, such as dots and dashes, with underscores.
func prometheusName(name string) string {
	return strings.Map(func(c rune) rune {
		switch {
		case c >= 'a' && c <= 'z', c >= 'A' && c <= 'Z', c >= '0' && c <= '9', c == '_', c == ':':
			return c
		}
		return '_'
	}, name)
}

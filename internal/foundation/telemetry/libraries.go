package telemetry

import (
	"strings"
	"time"

	armon "github.com/armon/go-metrics"
	hashicorp "github.com/hashicorp/go-metrics"
)

// libraryLabel matches the Label types of both go-metrics modules.
type libraryLabel interface {
	~struct {
		Name  string
		Value string
	}
}

// librarySink is a go-metrics sink that writes to a Registry. Updating an existing series does not allocate.
type librarySink[L libraryLabel] struct{ r *Registry }

// installation records the go-metrics globals that Install set.
type installation struct {
	armon     *armon.Metrics
	hashicorp *hashicorp.Metrics
}

// Install routes the metrics of raft, raft-wal, serf and memberlist to r until Stop. These libraries report only to the global sink
// of go-metrics, which exists in two modules: the current releases of the libraries use armon's, and later ones hashicorp's.
// If a process runs several agents, the last to call Install receives the library metrics of all. Call it before opening the
// libraries, because raft-wal captures the global at that point.
func (r *Registry) Install() error {
	older, err := armon.NewGlobal(&armon.Config{FilterDefault: true, TimerGranularity: 1e6}, librarySink[armon.Label]{r})
	if err != nil {
		return err
	}
	newer, err := hashicorp.NewGlobal(&hashicorp.Config{FilterDefault: true, TimerGranularity: 1e6}, librarySink[hashicorp.Label]{r})
	if err != nil {
		return err
	}
	r.installed = &installation{armon: older, hashicorp: newer}
	return nil
}

func (r *Registry) uninstall() {
	if r.installed == nil {
		return
	}
	if armon.Default() == r.installed.armon {
		_, _ = armon.NewGlobal(&armon.Config{}, &armon.BlackholeSink{}) // cannot fail, as it starts nothing
	}
	if hashicorp.Default() == r.installed.hashicorp {
		_, _ = hashicorp.NewGlobal(&hashicorp.Config{}, &hashicorp.BlackholeSink{})
	}
	r.installed = nil
}

// SetGauge sets a gauge.
func (b librarySink[L]) SetGauge(key []string, val float32) { b.SetGaugeWithLabels(key, val, nil) }

// SetGaugeWithLabels sets a gauge.
func (b librarySink[L]) SetGaugeWithLabels(key []string, val float32, labels []L) {
	b.SetPrecisionGaugeWithLabels(key, float64(val), labels)
}

// SetPrecisionGauge sets a gauge.
func (b librarySink[L]) SetPrecisionGauge(key []string, val float64) {
	b.SetPrecisionGaugeWithLabels(key, val, nil)
}

// SetPrecisionGaugeWithLabels sets a gauge.
func (b librarySink[L]) SetPrecisionGaugeWithLabels(key []string, val float64, labels []L) {
	g := lookup(&b.r.gauges, key, labels)
	g.Set(val)
	if retention := b.r.cfg.PrometheusRetention; retention > 0 && strings.HasPrefix(g.name, "raft.leader.") {
		g.expires.Store(int64(time.Since(b.r.started) + retention)) // A former leader stops updating these.
	}
}

// EmitKey records the value as a gauge.
func (b librarySink[L]) EmitKey(key []string, val float32) { b.SetGauge(key, val) }

// IncrCounter adds to a counter.
func (b librarySink[L]) IncrCounter(key []string, val float32) {
	b.IncrCounterWithLabels(key, val, nil)
}

// IncrCounterWithLabels adds to a counter.
func (b librarySink[L]) IncrCounterWithLabels(key []string, val float32, labels []L) {
	lookup(&b.r.counters, key, labels).Add(float64(val))
}

// AddSample adds a value to a sample.
func (b librarySink[L]) AddSample(key []string, val float32) { b.AddSampleWithLabels(key, val, nil) }

// AddSampleWithLabels adds a value to a sample.
func (b librarySink[L]) AddSampleWithLabels(key []string, val float32, labels []L) {
	lookup(&b.r.samples, key, labels).Observe(float64(val))
}

// lookup returns the series for a go-metrics key, building the map key on the stack.
func lookup[T any, L libraryLabel](series *store[T], parts []string, labels []L) *T {
	var buf [192]byte
	key := buf[:0]
	for i, part := range parts {
		if i > 0 {
			key = append(key, '.')
		}
		key = append(key, part...)
	}
	for _, l := range labels {
		key = appendLabel(key, Label(l).Name, Label(l).Value)
	}
	if found := series.find(key); found != nil {
		return found
	}
	return series.get(libraryIdentity(parts, labels))
}

func libraryIdentity[L libraryLabel](parts []string, labels []L) seriesID {
	id := seriesID{name: strings.ReplaceAll(strings.Join(parts, "."), " ", "_")}
	for _, l := range labels {
		id.labels = append(id.labels, Label(l))
	}
	return id
}

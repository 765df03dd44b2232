package telemetry

import (
	"math"
	"sync/atomic"
	"time"
)

// Gauge is a value that goes up and down. It is safe for concurrent use, and a nil Gauge does nothing.
type Gauge struct {
	seriesID
	bits    atomic.Uint64
	expires atomic.Int64 // nanoseconds since Registry.started; 0 means never
}

// Gauge returns the gauge with the given dotted name (without prefix) and labels, creating it on first use.
func (r *Registry) Gauge(name string, labels ...Label) *Gauge {
	if r == nil {
		return nil
	}
	return r.gauges.get(seriesID{name, labels})
}

// Set sets the gauge.
func (g *Gauge) Set(value float64) {
	if g != nil {
		g.bits.Store(math.Float64bits(value))
	}
}

// Add adds delta, which may be negative.
func (g *Gauge) Add(delta float64) {
	if g != nil {
		addFloat(&g.bits, delta)
	}
}

func (g *Gauge) value() float64 { return math.Float64frombits(g.bits.Load()) }

// addFloat atomically adds to a float64 stored as its bits.
func addFloat(bits *atomic.Uint64, delta float64) {
	for {
		old := bits.Load()
		if bits.CompareAndSwap(old, math.Float64bits(math.Float64frombits(old)+delta)) {
			return
		}
	}
}

// Emit reports one value of a computed gauge.
type Emit func(name string, value float64, labels ...Label)

// Collect registers a function that emits gauges on demand: on each scrape or JSON request, and every ten seconds if a sink is
// configured. It must be fast and safe for concurrent use. Emitted names need no Gauge handle.
func (r *Registry) Collect(gauges func(Emit)) {
	if r == nil {
		return
	}
	r.collectMu.Lock()
	defer r.collectMu.Unlock()
	r.collectors = append(r.collectors, gauges)
}

// GaugeFunc registers a gauge that is computed on demand, as in Collect.
func (r *Registry) GaugeFunc(name string, value func() float64, labels ...Label) {
	r.Collect(func(emit Emit) { emit(name, value(), labels...) })
}

// eachGauge visits the gauges that the filter allows: stored ones first, then computed ones.
func (r *Registry) eachGauge(visit func(id seriesID, value float64)) {
	r.eachStoredGauge(visit)
	r.eachComputedGauge(visit)
}

func (r *Registry) eachStoredGauge(visit func(id seriesID, value float64)) {
	for _, g := range r.gauges.list() {
		expires := time.Duration(g.expires.Load())
		if r.allows(g.seriesID, true) && (expires == 0 || time.Since(r.started) < expires) {
			visit(g.seriesID, g.value())
		}
	}
}

func (r *Registry) eachComputedGauge(visit func(id seriesID, value float64)) {
	r.collectMu.Lock()
	collectors := r.collectors[:len(r.collectors):len(r.collectors)]
	r.collectMu.Unlock()
	for _, collect := range collectors {
		collect(func(name string, value float64, labels ...Label) {
			id := seriesID{name, labels}
			if r.allows(id, true) {
				visit(id, value)
			}
		})
	}
}

// allows reports whether the filter allows a series. A gauge must pass both with and without the hostname.
func (r *Registry) allows(id seriesID, gauge bool) bool {
	f := r.filter.Load()
	if gauge && !r.cfg.DisableHostname && !f.allows(r.nameWithHost(id.name)) {
		return false
	}
	return f.allows(r.fullName(id.name))
}

// fullName returns the exported name of a counter or sample, which includes the prefix.
func (r *Registry) fullName(name string) string { return r.cfg.Prefix + "." + name }

// nameWithHost returns the exported name of a gauge, which includes the prefix and, unless disabled, the hostname.
func (r *Registry) nameWithHost(name string) string {
	if r.cfg.DisableHostname {
		return r.fullName(name)
	}
	return r.cfg.Prefix + "." + r.cfg.Hostname + "." + name
}

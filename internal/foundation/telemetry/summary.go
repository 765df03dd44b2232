package telemetry

import (
	"cmp"
	"math"
	"slices"
	"time"
)

// Summary holds one interval's metrics in the JSON format of /v1/agent/metrics.
type Summary struct {
	Timestamp string
	Gauges    []GaugeValue
	Points    []PointValue
	Counters  []SampledValue
	Samples   []SampledValue
}

// GaugeValue is the value of a gauge.
type GaugeValue struct {
	Name   string
	Value  float32
	Labels map[string]string
}

// PointValue is part of Consul's format. The agent never reports any.
type PointValue struct {
	Name   string
	Points []float32
}

// SampledValue holds the statistics of a counter or sample for one interval. Rate is the sum per second.
type SampledValue struct {
	Name   string
	Count  int
	Rate   float64
	Sum    float64
	Min    float64
	Max    float64
	Mean   float64
	Stddev float64
	Labels map[string]string
}

// Summary returns the last finished interval, or the current one if none has finished. Counters and samples without events are
// omitted. Gauges have their current values.
func (r *Registry) Summary() Summary {
	s := Summary{Gauges: []GaugeValue{}, Points: []PointValue{}, Counters: []SampledValue{}, Samples: []SampledValue{}}
	r.eachGauge(func(id seriesID, value float64) {
		s.Gauges = append(s.Gauges, GaugeValue{r.nameWithHost(id.name), toFloat32(value), labelMap(id.labels)})
	})
	r.intervalMu.Lock()
	start := r.started.Truncate(Interval)
	if !r.lastEnd.IsZero() {
		start = r.lastEnd.Add(-Interval)
	}
	r.summarizeCounters(&s)
	r.summarizeSamples(&s)
	r.intervalMu.Unlock()
	s.Timestamp = start.Round(time.Second).UTC().String()
	slices.SortStableFunc(s.Gauges, func(a, b GaugeValue) int { return cmp.Compare(a.Name, b.Name) })
	slices.SortStableFunc(s.Counters, byName)
	slices.SortStableFunc(s.Samples, byName)
	return s
}

func (r *Registry) summarizeCounters(out *Summary) {
	for _, c := range r.counters.list() {
		t := c.last
		if r.lastEnd.IsZero() {
			t = c.read(false).since(c.baseline)
		}
		if t.count == 0 || !r.allows(c.seriesID, false) {
			continue
		}
		v := r.sampled(c.seriesID, t.count, t.sum)
		v.Min, v.Max, v.Stddev = t.min, t.max, t.stddev()
		out.Counters = append(out.Counters, v)
	}
}

func (r *Registry) summarizeSamples(out *Summary) {
	for _, s := range r.samples.list() {
		stats := s.last
		if r.lastEnd.IsZero() {
			stats = s.current()
		}
		if stats.hist.count == 0 || !r.allows(s.seriesID, false) {
			continue
		}
		v := r.sampled(s.seriesID, stats.hist.count, stats.hist.sum)
		v.Min, v.Max, v.Stddev = finite(stats.min), finite(stats.max), stats.hist.stddev()
		out.Samples = append(out.Samples, v)
	}
}

func (r *Registry) sampled(id seriesID, count uint64, sum float64) SampledValue {
	return SampledValue{
		Name:   r.fullName(id.name),
		Count:  int(count),
		Rate:   finite(sum / Interval.Seconds()),
		Sum:    finite(sum),
		Mean:   finite(sum / float64(count)),
		Labels: labelMap(id.labels),
	}
}

func (t totals) stddev() float64 {
	if t.count < 2 {
		return 0
	}
	n := float64(t.count)
	return math.Sqrt(max(0, (n*t.squares-t.sum*t.sum)/(n*(n-1))))
}

func byName(a, b SampledValue) int { return cmp.Compare(a.Name, b.Name) }

func labelMap(labels []Label) map[string]string {
	m := make(map[string]string, len(labels))
	for _, l := range labels {
		m[l.Name] = l.Value
	}
	return m
}

// toFloat32 clamps value to the float32 range and maps NaN to 0, because JSON has no infinities or NaN.
func toFloat32(value float64) float32 {
	return float32(finite(min(max(value, -math.MaxFloat32), math.MaxFloat32)))
}

func finite(value float64) float64 {
	if math.IsNaN(value) || math.IsInf(value, 0) {
		return 0
	}
	return value
}

package soak

import (
	"fmt"
	"slices"
	"time"
)

// A sample is the resource usage of a process at one time.
type sample struct {
	Process string             `json:"process"` // agent name, which is the same across restarts
	At      time.Duration      `json:"at"`      // offset from the start of the run
	Age     time.Duration      `json:"age"`     // time since the process started
	Values  map[string]float64 `json:"values"`  // by metric name
}

// A metric is a resource whose usage must not grow.
type metric struct {
	name         string
	absTolerance float64 // growth up to this amount is tolerated
	relTolerance float64 // growth up to this fraction of the median is also tolerated
	perProcess   bool    // the value resets on restart, so compare only samples of one process
}

var metrics = []metric{
	{"goroutines", 25, 0.15, true},
	{"files", 25, 0.15, true},
	{"MB", 12, 0.15, false}, // compared across restarts, because a new process loads its state from disk
}

// warmUp is the age below which a process is still filling its caches and its samples are ignored.
const warmUp = 40 * time.Second

// checkGrowth returns a trend for each series of at least ten samples, and a violation for each that grows by more than its
// metric's tolerance. Growth is the median slope, which is robust to outliers, times the length of the series.
//
// Samples taken before the offset from are ignored. For per-process metrics the process must also be at least from/2 old, because
// pools of reused RPC goroutines grow with peak concurrency until they reach their limit.
func checkGrowth(samples []sample, from time.Duration) (trends, violations []string) {
	byProcess, byName := map[string][]sample{}, map[string][]sample{}
	for _, s := range samples {
		if s.At >= from && s.Age >= warmUp {
			process := fmt.Sprintf("%s started at %s", s.Process, (s.At - s.Age).Round(10*time.Second))
			byProcess[process], byName[s.Process] = append(byProcess[process], s), append(byName[s.Process], s)
		}
	}
	for _, m := range metrics {
		series := byName
		var minAge time.Duration
		if m.perProcess {
			series, minAge = byProcess, from/2
		}
		for _, name := range sortedKeys(series) {
			var at, values []float64
			for _, s := range series[name] {
				if v, ok := s.Values[m.name]; ok && s.Age >= minAge {
					at, values = append(at, s.At.Hours()), append(values, v)
				}
			}
			if len(at) < 10 {
				continue
			}
			grown, typical := slope(at, values)*(at[len(at)-1]-at[0]), median(values)
			text := fmt.Sprintf("%s: %s %.1f, %+.1f over %d samples", name, m.name, typical, grown, len(at))
			trends = append(trends, text)
			if grown > max(m.absTolerance, m.relTolerance*typical) {
				violations = append(violations, text+": growth exceeds the tolerance")
			}
		}
	}
	return trends, violations
}

func sortedKeys[V any](m map[string]V) []string {
	var keys []string
	for k := range m {
		keys = append(keys, k)
	}
	slices.Sort(keys)
	return keys
}

// slope returns the Theil-Sen estimator: the median of the slopes between all pairs of points.
func slope(x, y []float64) float64 {
	var slopes []float64
	for i := range x {
		for j := range i {
			if x[i] != x[j] {
				slopes = append(slopes, (y[i]-y[j])/(x[i]-x[j]))
			}
		}
	}
	return median(slopes)
}

func median(values []float64) float64 {
	if len(values) == 0 {
		return 0
	}
	values = slices.Sorted(slices.Values(values))
	return values[len(values)/2]
}

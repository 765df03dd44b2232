package telemetry

import (
	"fmt"
	"io"
	"maps"
	"slices"
)

// Dump writes the summary in the text format of go-metrics: timestamp, kind (G, C or S for gauge, counter or sample), name with
// label values, and statistics.
func (s Summary) Dump(w io.Writer) error {
	for _, g := range s.Gauges {
		if _, err := fmt.Fprintf(w, "[%s][G] '%s': %.3f\n", s.Timestamp, flatName(g.Name, g.Labels), g.Value); err != nil {
			return err
		}
	}
	for _, kind := range []struct {
		letter string
		values []SampledValue
	}{{"C", s.Counters}, {"S", s.Samples}} {
		for _, v := range kind.values {
			if _, err := fmt.Fprintf(w, "[%s][%s] '%s': %s\n", s.Timestamp, kind.letter, flatName(v.Name, v.Labels), v.formatStats()); err != nil {
				return err
			}
		}
	}
	return nil
}

func (v SampledValue) formatStats() string {
	if v.Stddev == 0 {
		return fmt.Sprintf("Count: %d Sum: %.3f", v.Count, v.Sum)
	}
	return fmt.Sprintf("Count: %d Min: %.3f Mean: %.3f Max: %.3f Stddev: %.3f Sum: %.3f", v.Count, v.Min, v.Mean, v.Max, v.Stddev, v.Sum)
}

// flatName appends the label values to name, sorted by label name.
func flatName(name string, labels map[string]string) string {
	for _, label := range slices.Sorted(maps.Keys(labels)) {
		name += "." + labels[label]
	}
	return name
}

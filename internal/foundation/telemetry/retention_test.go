package telemetry

import (
	"strconv"
	"testing"
	"testing/synctest"
	"time"
)

// fullLookups returns a vector that has overflowed, and a function that reads its series by label value.
func fullLookups(t *testing.T, retention time.Duration) (*Counters, func() map[string]float64) {
	r, err := New(Config{PrometheusRetention: retention})
	if err != nil {
		t.Fatal(err)
	}
	lookups := r.ReplaceableCounters("lookups", "service")
	for i := range maxSeriesPerName + 1 {
		lookups.With(strconv.Itoa(i)).Inc()
		time.Sleep(time.Microsecond)
	}
	return lookups, func() map[string]float64 {
		sums := map[string]float64{}
		for _, c := range r.counters.list() {
			sums[c.labels[0].Value] = c.read(false).sum
		}
		if want := maxSeriesPerName + 1; len(sums) != want || len(r.counters.byKey) != want || len(lookups.cache) != want {
			t.Errorf("%d series, %d keys and %d cached, want %d", len(sums), len(r.counters.byKey), len(lookups.cache), want)
		}
		return sums
	}
}

func TestNewNameReplacesTheLongestIdleSeries(t *testing.T) {
	for _, c := range []struct {
		retention, idle time.Duration
		replaced        bool
	}{
		{2 * time.Hour, 2 * time.Hour, true},
		{2 * time.Hour, 2*time.Hour - time.Second, false},
		{20 * time.Second, time.Hour, true},
		{20 * time.Second, time.Hour - time.Second, false}, // a program may poll less often than the retention time
		{0, time.Hour, false},
		{-time.Minute, time.Hour, false},
	} {
		synctest.Test(t, func(t *testing.T) {
			lookups, read := fullLookups(t, c.retention)
			time.Sleep(c.idle)
			lookups.With("new").Inc()
			if sums := read(); (sums["new"] == 1) != c.replaced || (sums["0"] == 0) != c.replaced || sums["new"]+sums[Overflow] != 2 {
				t.Errorf("%+v: new=%v, oldest=%v, overflow=%v", c, sums["new"], sums["0"], sums[Overflow])
			}
		})
	}
}

func TestUsedSeriesAndOverflowAreNeverReplaced(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		lookups, read := fullLookups(t, time.Minute)
		for round := 1; round <= 3; round++ {
			time.Sleep(time.Hour)
			for i := range maxSeriesPerName {
				lookups.With(strconv.Itoa(round*1000 + i)).Inc()
				time.Sleep(time.Microsecond)
				if i == 0 { // after the scan that found it idle
					lookups.With("7").Inc()
				}
			}
			if sums := read(); sums["7"] != float64(1+round) || sums[Overflow] != float64(1+round) {
				t.Errorf("round %d: used=%v, overflow=%v", round, sums["7"], sums[Overflow])
			}
		}
	})
}

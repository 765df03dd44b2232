package raftstore

import (
	"testing"
	"time"
)

// The leader commits one entry every 10 ms, and the follower applies each after a fixed lag.
func TestFreshnessMeasuresLag(t *testing.T) {
	const step = 10 * time.Millisecond
	for _, lag := range []time.Duration{0, 50 * time.Millisecond, time.Second, 6 * time.Second, 30 * time.Second} {
		var f freshness
		start := time.Unix(1, 0)
		for committed := range uint64(8000) {
			now, applied := start.Add(time.Duration(committed)*step), committed-min(committed, uint64(lag/step))
			f.record(commitPoint{committed, now}, func(index uint64) bool { return index <= applied })
			age, actual := now.Sub(f.currentAt(applied)), min(lag, now.Sub(start))
			imprecise := lag < 2*defaultDiskTimeout && age > actual+2*commitPointSpacing
			if age < actual || age > 2*actual+step || imprecise || len(f.load()) > maxCommitPoints {
				t.Fatalf("age %s with %d points, want %s", age, len(f.load()), actual)
			}
		}
	}
}

package telemetry

import (
	"slices"
	"testing"
)

func TestStatsdGetsTheSlowestValueOfATimer(t *testing.T) {
	r, err := New(DefaultConfig())
	if err != nil {
		t.Fatal(err)
	}
	for _, limit := range []uint64{minTimerLines, maxTimerLines} {
		p := &pusher{r: r, timerLines: limit}
		for _, fast := range []uint64{0, 1, limit - 1, limit, 10*limit - 1, 10 * limit, 100_003} {
			for _, slow := range []uint64{1, 3} {
				points := []point{{value: 1, kind: "ms", count: fast}, {value: 2000, kind: "ms", count: slow}}
				lines := p.unweighted("api.http", points)
				var count uint64
				var upper float64
				for _, line := range lines {
					count, upper = count+line.count, max(upper, line.value)
				}
				if count != fast+slow || upper != 2000 || uint64(len(lines)) > limit || points[1].count != slow {
					t.Errorf("%d+%d values: %d of %d lines stand for %d, up to %v", fast, slow, len(lines), limit, count, upper)
				}
				if !slices.Equal(p.unweighted("raft.boltdb.logSize", points), equalGroups(points, limit)) {
					t.Errorf("%d+%d values: a size was taken for a duration", fast, slow)
				}
				points[1].value = 900
				if !slices.Equal(p.unweighted("api.http", points), equalGroups(points, limit)) {
					t.Errorf("%d+%d values: one below a second changed the groups", fast, slow)
				}
			}
		}
	}
}

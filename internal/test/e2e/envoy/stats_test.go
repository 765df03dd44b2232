//go:build e2e && linux

package envoy

import (
	"fmt"
	"maps"
	"slices"
	"testing"

	"lictor/internal/test/kit/envoyproc"
	"lictor/internal/test/kit/proccluster"
)

// sum adds up the statistics of an Envoy whose names match a regular expression.
func (m *mesh) sum(e *envoyproc.Envoy, pattern string) uint64 {
	m.t.Helper()
	sum, err := e.Sum(pattern)
	must(m.t, err)
	return sum
}

// awaitIncrease runs a change, and waits until the statistics that match each pattern have grown.
func (m *mesh) awaitIncrease(e *envoyproc.Envoy, change func(), patterns ...string) {
	m.t.Helper()
	var before []uint64
	for _, pattern := range patterns {
		before = append(before, m.sum(e, pattern))
	}
	change()
	for i, pattern := range patterns {
		eventually(m.t, pattern+" increases in "+e.Name, func() error { return atLeast(m.sum(e, pattern), before[i]+1) })
	}
}

// awaitSum waits until every Envoy has a value for the statistics that match a pattern.
func (m *mesh) awaitSum(pattern string, want uint64) {
	m.t.Helper()
	eventually(m.t, fmt.Sprint(pattern, " is ", want), proccluster.True(func() bool {
		return !slices.ContainsFunc(m.proxies, func(e *envoyproc.Envoy) bool { return m.sum(e, pattern) != want })
	}))
}

const connected = `^control_plane\.connected_state$`

func (m *mesh) awaitDrained() {
	m.t.Helper()
	m.awaitSum(`^listener_manager\.total_(filter_chains_draining|listeners_draining|listeners_warming)$`, 0)
}

// logDisturbances shows, after a failure, the counters that tell which proxy closed a connection or failed a request.
func logDisturbances(t *testing.T, e *envoyproc.Envoy) {
	if !t.Failed() {
		return
	}
	stats, _ := e.Stats(`drain|_none_healthy$|no_cluster$|no_route$|protocol_error$|flood|_5xx$|_(modified|removed|updated|rejected)$`)
	maps.DeleteFunc(stats, func(_ string, value uint64) bool { return value == 0 })
	t.Logf("counters of %s: %v", e.Name, stats)
}

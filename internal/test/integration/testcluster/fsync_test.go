package testcluster

import (
	"runtime"
	"strings"
	"testing"
	"time"
)

// appendTime is much longer than all round trips of a request, and too short to count as a slow disk.
const appendTime = 100 * time.Millisecond

// appendsInTurn sends a request several times, and returns the least number of appends to a Raft log for which it waited in turn.
// One sample is not enough, because a background write can be ahead of the request. Each "#" in body becomes the sample's number.
func (n *Node) appendsInTurn(path, body string) int {
	n.cluster.Helper()
	shortest := requestTimeout
	for _, sample := range []string{"1", "2", "3"} {
		n.cluster.Sleep(10 * appendTime)
		start := time.Now()
		if r := n.Request("PUT", path, strings.ReplaceAll(body, "#", sample)); !r.OK() {
			n.cluster.Fatalf("PUT %s: %d %s", path, r.Status, r.Body)
		}
		shortest = min(shortest, time.Since(start))
	}
	return int(shortest / appendTime)
}

// A write waits for the leader's fsync, and then for a follower's. A registration also waits for the client agent's files, which
// take no fake time: package agent/local counts their fsyncs.
func TestRaftFsyncsPerRequest(t *testing.T) {
	t.Parallel()
	if runtime.GOOS == "windows" {
		t.Skip("Windows has no WAL")
	}
	const register, check = "/v1/agent/service/register", `{"TTL": "1h"}`
	const threeChecks = `{"Name": "three-#", "Checks": [` + check + `,` + check + `,` + check + `]}`
	Run(t, 3, 1, "", func(c *Cluster) {
		c.Sleep(time.Minute) // for the client agent's first anti-entropy sync
		for _, s := range c.servers() {
			s.Disk.appends.Store(0)
			s.Disk.fsyncs.Store(0)
			s.Disk.SetDelay(appendTime)
		}
		for _, request := range []struct {
			name, path, body string
			want             int
		}{
			{"a KV write", "/v1/kv/key", "#", 2},
			{"a registration without checks", register, `{"Name": "none-#"}`, 2},
			{"a registration with one check", register, `{"Name": "one-#", "Check": ` + check + `}`, 2},
			{"a registration with three checks", register, threeChecks, 2},
			{"an unchanged registration", register, threeChecks, 0},
		} {
			if got := c.Node("c1").appendsInTurn(request.path, request.body); got != request.want {
				c.Errorf("%s waits for %d appends in turn, want %d", request.name, got, request.want)
			}
		}
		for _, s := range c.servers() {
			s.Disk.SetDelay(0)
			c.Eventually(s.Name+" has made one fsync for each append", func() bool { return s.Disk.fsyncs.Load() == s.Disk.appends.Load() })
		}
	})
}

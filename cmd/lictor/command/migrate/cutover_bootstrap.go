package migrate

import (
	"context"
	"fmt"
	"net/http"
	"net/url"
	"strconv"
	"time"

	"lictor/internal/apiclient"
)

// A server in bootstrap mode creates its cluster as it starts, so formCluster comes too late for it.
const (
	severalBootstrap       = "several servers have bootstrap = true or bootstrap_expect = 1, and would each form a cluster of their own"
	severalBootstrapRemedy = "Remove the setting from their files and flags. Then restart those Consul servers one at a time, " +
		"or pass -skip-bootstrap-check to the cutover"
)

// ringJoinTimeout is short, because the servers may find each other meanwhile.
const ringJoinTimeout = 3 * time.Second

// formCluster helps the servers of an in-place cutover that have no leader. They have Consul's bootstrap_expect and retry_join,
// which an established cluster no longer needs, so both may be outdated. It is safe to repeat.
func formCluster(ctx context.Context, c *cutover, targets []*serverStatus) error {
	if !c.inPlace {
		return nil
	}
	voters := 0
	var leaderless []int
	for i, s := range targets {
		if !s.DebugConfig.ReadReplica {
			voters++
		}
		if s.Stats.Consul.LeaderAddress == "" {
			leaderless = append(leaderless, i)
		}
	}
	// This precedes the joins, which could otherwise complete two groups with a low bootstrap_expect.
	expect := apiclient.Request{Method: http.MethodPut, Path: "/v1/agent/bootstrap", Query: url.Values{"expect": {strconv.Itoa(voters)}}}
	for _, i := range leaderless {
		err := c.to[i].call(ctx, expect, nil)
		if err != nil && !apiclient.HasStatus(err, http.StatusConflict) && !apiclient.NotFound(err) { // it has a cluster, or runs an older release
			return fmt.Errorf("set bootstrap_expect: %w", err)
		}
	}
	// The joins form a ring, so every group of servers without a leader reaches another group.
	for _, i := range leaderless {
		if targets[i].Stats.LAN.Members >= len(targets) {
			continue
		}
		if err := c.to[i].join(ctx, targets[(i+1)%len(targets)].Member.Address(), nil, ringJoinTimeout); err != nil {
			return fmt.Errorf("join the servers to each other: %w", err)
		}
	}
	return nil
}

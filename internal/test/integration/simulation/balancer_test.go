package simulation

import (
	"context"
	"fmt"
	"math/rand/v2"
	"net/http"
	"slices"
	"sync/atomic"
	"time"
)

const (
	balancerMember = `cluster_registration { enabled = true }`
	// These are the defaults of HAProxy's health checks.
	probeInterval = 2 * time.Second
	probeFall     = 3
	probeRise     = 2
)

// balancerSettings puts either the servers or two additional client agents behind the load balancer.
func balancerSettings(rng *rand.Rand) agentSettings {
	members := pick(rng, [][]string{{"dc1-s1", "dc1-s2", "dc1-s3"}, {"dc1-c3", "dc1-c4"}})
	return func(agent string) string {
		if slices.Contains(members, agent) {
			return balancerMember
		}
		return ""
	}
}

// A balancer sends requests in turn to the agents that pass its health check. It does not retry.
type balancer struct {
	members []*balancerBackend
	turn    atomic.Int64
}

type balancerBackend struct {
	*node
	down atomic.Bool
}

// setUpBalancer also registers the instance that receives the heartbeats of the workload.
func (s *simulation) setUpBalancer() {
	for _, n := range s.nodesWhere(func(n *node) bool { return n.balanced }) {
		s.balancer.members = append(s.balancer.members, &balancerBackend{node: n})
	}
	s.mustRequest(s.balancer.members[0].node, "PUT", "/v1/agent/service/register",
		fmt.Sprintf(`{"Name": "clustered", "Address": "192.0.2.2", "Check": {"CheckID": "clustered", "TTL": %q}}`, heartbeatTTL))
}

func (b *balancer) request(method, path, body string) response {
	for range b.members {
		if m := b.members[int(b.turn.Add(1))%len(b.members)]; !m.down.Load() {
			return m.request(method, path, body)
		}
	}
	return response{status: http.StatusServiceUnavailable, body: "the load balancer has no healthy agent"}
}

func (c *client) probeBalancerMembers() {
	for _, m := range c.balancer.members {
		c.clients.Go(func() {
			for streak := 0; c.sleep(probeInterval); {
				ctx, cancel := context.WithTimeout(c.workload, probeInterval)
				failed := !m.process.Load().requestContext(ctx, "GET", "/v1/agent/ready", "").ok()
				cancel()
				if streak++; failed == m.down.Load() {
					streak = 0
				}
				if (failed && streak == probeFall) || (!failed && streak == probeRise) {
					c.history.remark("the load balancer marks %s as down: %t", m.Name, failed)
					m.down.Store(failed)
					streak = 0
				}
			}
		})
	}
}

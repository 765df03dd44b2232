package testcluster

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"lictor/catalog"
	"lictor/internal/foundation/retry"
	"lictor/internal/test/kit/tier"
)

// springCheck has the timing of Spring Cloud Consul, which sends a heartbeat every 20 s and does not retry.
const springCheck = `"TTL": "30s", "Status": "passing", "DeregisterCriticalServiceAfter": "1m"`

func (n *Node) registerSpring(service string, number int) {
	n.putOK("/v1/agent/service/register",
		fmt.Sprintf(`{"ID": "%s-%d", "Name": %[1]q, "Address": "10.9.0.%[2]d", "Check": {%[3]s}}`, service, number, springCheck))
}

// startSpringApps registers 20 instances of "web" whose heartbeats are evenly spread. route returns the agent for each heartbeat,
// or nil to lose it.
func startSpringApps(first *Node, route func() *Node) (stop func()) {
	ctx, cancel := context.WithCancel(context.Background())
	var requests sync.WaitGroup
	for i := range 20 {
		first.registerSpring("web", i)
	}
	requests.Go(func() {
		for i := 0; retry.Sleep(ctx, time.Second) == nil; i++ {
			if n := route(); n != nil {
				requests.Go(func() {
					n.requestWithin(10*time.Second, "PUT", fmt.Sprint("/v1/agent/check/pass/service:web-", i%20), "")
				})
			}
		}
	})
	return func() { cancel(); requests.Wait() }
}

// A roundRobin is a load balancer with a fixed set of agents.
type roundRobin struct {
	nodes            []*Node
	turn             int
	failing, removed atomic.Pointer[Node]
}

func (b *roundRobin) route() *Node {
	for {
		b.turn++
		switch n := b.nodes[b.turn%len(b.nodes)]; n {
		case b.removed.Load():
		case b.failing.Load():
			return nil
		default:
			return n
		}
	}
}

func (c *Cluster) expectNoFailure(service string) {
	c.Helper()
	if history := c.Leader().Get("/v1/health/history?type=transition&service=" + service); strings.Contains(history, `"To":"critical"`) {
		c.Errorf("healthy instances expired: %.500s", history)
	}
}

func TestLossOfAnAgentExpiresNoHealthyInstance(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	for name, fault := range map[string]func(*Cluster, *Node){
		"partition":     (*Cluster).Cut,
		"frozen":        func(c *Cluster, n *Node) { c.Net.Pause(n.Addr) },
		"quick restart": func(c *Cluster, n *Node) { n.Crash(); n.Start() },
	} {
		t.Run(name, func(t *testing.T) {
			Run(t, 1, 3, clusterRegistrationConfig, func(c *Cluster) {
				victim := c.Node("c1")
				b := &roundRobin{nodes: []*Node{victim, c.Node("c2"), c.Node("c3")}}
				defer startSpringApps(victim, b.route)()
				c.Sleep(45 * time.Second)
				victim.registerSpring("dead", 1)
				b.failing.Store(victim)
				c.Sleep(100 * time.Millisecond)
				fault(c, victim)
				c.Sleep(12 * time.Second)
				b.removed.Store(victim)
				c.Sleep(36 * time.Second)
				if !c.allChecks("dead", catalog.Critical, 1) {
					t.Errorf("a dead instance has not expired: %+v", c.checksOf("dead"))
				}
				c.Sleep(65 * time.Second)
				if left := c.checksOf("dead"); len(left) > 0 {
					t.Errorf("a dead instance was not deregistered: %+v", left)
				}
				c.expectNoFailure("web")
				c.Net.Resume(victim.Addr)
				c.Heal()
			})
		})
	}
}

func TestAgentThatKeepsCrashingKeepsNoDeadInstance(t *testing.T) {
	t.Parallel()
	Run(t, 1, 1, clusterRegistrationConfig, func(c *Cluster) {
		c.Leader().registerSpring("dead", 1)
		for range 14 {
			c.Sleep(10 * time.Second)
			c.Node("c1").Crash()
			c.Node("c1").Start()
		}
		if c.allChecks("dead", catalog.Passing, 1) {
			t.Error("the instance is passing after 140 s without a heartbeat")
		}
	})
}

func TestTimeStopsWhileNoAgentForwardsHeartbeats(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	Run(t, 3, 0, "", func(c *Cluster) {
		n := c.Add("c1", false, clusterRegistrationConfig)
		c.WaitStable()
		defer startSpringApps(n, func() *Node { return n })()
		n.registerSpring("dead", 1)
		c.Sleep(10 * time.Second)
		c.Cut(n)
		c.Sleep(2 * time.Minute)
		c.Leader().expectResponse("GET /v1/agent/metrics", "", 200, `cluster_registration.frozen_checks","Value":21`)
		old := c.Leader()
		old.Crash() // the next leader knows the agent only from gossip
		c.Sleep(2 * time.Minute)
		old.Start()
		c.Heal()
		c.Sleep(3 * time.Minute)
		c.expectNoFailure("web")
		if left := c.checksOf("dead"); len(left) > 0 {
			t.Errorf("a dead instance was not deregistered: %+v", left)
		}
		if !strings.Contains(c.logs(), "no agent with cluster_registration reaches the leader") {
			t.Error("the outage was not logged")
		}
	})
}

// The instances expire here, because the leader cannot tell that they are unable to use the agents that still work.
func TestOutageOfOneHeartbeatPathDeregistersNothing(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	for _, name := range []string{"agent", "load balancer", "all heartbeats"} {
		t.Run(name, func(t *testing.T) {
			Run(t, 1, 2, clusterRegistrationConfig, func(c *Cluster) {
				n := c.Node("c1")
				b := &roundRobin{nodes: []*Node{n}}
				defer startSpringApps(n, b.route)()
				c.Sleep(45 * time.Second)
				b.failing.Store(n)
				if name == "agent" {
					c.Cut(n)
				}
				for range 30 {
					if name != "all heartbeats" { // another application keeps working
						c.Node("c2").registerSpring("other", 1)
						c.Node("c2").requestFrom(c.Context(), "192.0.2.77", "PUT", "/v1/agent/check/pass/service:other-1", "")
					}
					c.Sleep(10 * time.Second)
				}
				if !c.allChecks("web", catalog.Critical, 20) {
					t.Errorf("during the outage: %+v", c.checksOf("web"))
				}
				c.Heal()
				b.failing.Store(nil)
				c.Eventually("all instances return", func() bool { return c.allChecks("web", catalog.Passing, 20) })
			})
		})
	}
}

func TestRestoreKeepsCurrentClusterRegistrations(t *testing.T) {
	t.Parallel()
	Run(t, 3, 0, clusterRegistrationConfig, func(c *Cluster) {
		n := c.Follower()
		const bare = `{"Name": "bare", "Address": "10.9.1.1"}`
		empty := n.Get("/v1/snapshot")
		n.putOK("/v1/agent/service/register", bare)
		n.registerSpring("gone", 1)
		n.putOK("/v1/agent/service/register", webInstance(`"CheckID": "old", "TTL": "1h"`))
		full := n.Get("/v1/snapshot")
		n.putOK("/v1/agent/service/deregister/bare", "")
		n.putOK("/v1/agent/service/deregister/gone-1", "")
		n.putOK("/v1/agent/service/register?replace-existing-checks", webInstance(`"TTL": "1h", "Status": "passing"`))
		n.registerSpring("new", 1)
		n.putOK("/v1/agent/service/maintenance/new-1?enable=true&reason=deploy", "")

		for _, snapshot := range []string{empty, full} {
			n.putOK("/v1/snapshot", snapshot)
			if !c.allChecks("web", catalog.Passing, 1) {
				t.Errorf("a current instance after the restore: %+v", c.checksOf("web"))
			}
			n.expectResponse("GET /v1/health/checks/new", "", 200, "deploy")
			n.putOK("/v1/agent/check/pass/service:new-1", "")
			n.expectResponse("PUT /v1/agent/check/pass/old", "", 404, "")
		}
		for _, service := range []string{"bare", "gone"} {
			if !c.allChecks(service, catalog.Critical, 1) {
				t.Errorf("an instance that only the snapshot has: %+v", c.checksOf(service))
			}
		}
		n.putOK("/v1/agent/service/register", bare)
		n.expectResponse("GET /v1/health/service/bare?passing", "", 200, "10.9.1.1")
		n.putOK("/v1/agent/check/pass/service:gone-1", "")
		n.expectResponse("GET /v1/health/service/gone?passing", "", 200, "10.9.0.1")
		c.checkReplicas()
		c.Sleep(2 * time.Minute)
		if left := c.checksOf("gone"); len(left) > 0 {
			t.Errorf("a restored instance without heartbeats was not deregistered: %+v", left)
		}
	})
}

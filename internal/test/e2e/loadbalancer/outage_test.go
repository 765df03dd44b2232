//go:build e2e && linux

package loadbalancer

import (
	"context"
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/hashicorp/consul/api"

	"lictor/internal/foundation/retry"
	"lictor/internal/test/kit/proccluster"
)

// The timing of Spring Cloud Consul, which does not retry a heartbeat.
const (
	springTTL      = 30 * time.Second
	springInterval = 20 * time.Second
	springApps     = 40
)

// TestOutagesWithSpringTiming has HAProxy's default health checks, which use a failed agent for up to 12 s.
func TestOutagesWithSpringTiming(t *testing.T) {
	if !inOwnNetwork {
		t.Skip("needs a network namespace of its own: run make e2e SUITE=loadbalancer")
	}
	var clusters sync.WaitGroup // unlike t.Parallel, not limited to the number of processors
	defer clusters.Wait()
	for i, c := range []struct {
		name    string
		clients int // behind the load balancer; 0 puts the servers there
		fault   func(t *testing.T, dc *proccluster.Cluster) (heal func())
	}{
		{"a follower is frozen", 0, func(t *testing.T, dc *proccluster.Cluster) func() { return freeze(t, dc.Follower()) }},
		{"a follower is partitioned", 0, func(t *testing.T, dc *proccluster.Cluster) func() {
			return partition(t, []*proccluster.Agent{dc.Follower()}, dc.Servers)
		}},
		{"a client agent is frozen", 2, func(t *testing.T, dc *proccluster.Cluster) func() { return freeze(t, dc.Client(0)) }},
		{"all client agents are partitioned", 2, func(t *testing.T, dc *proccluster.Cluster) func() { return partition(t, dc.Clients, dc.Servers) }},
	} {
		clusters.Go(func() {
			t.Run(c.name, func(t *testing.T) {
				dc, balanced := startDatacenter(t, fmt.Sprint("127.0.", 10+i, "."), c.clients)
				agent := newClient(t, startHAProxy(t, balanced, "option httpchk GET /v1/agent/ready", "default-server check")).Agent()
				defer startSpringApps(t, agent)()
				time.Sleep(springInterval)
				heal := c.fault(t, dc)
				time.Sleep(springTTL + 15*time.Second)
				heal()
				awaitHealthy(t, dc.Servers)
				time.Sleep(springInterval)
				requireNoFailure(t, newClient(t, dc.Server(0).Addr("http")))
			})
		})
	}
}

// startSpringApps registers instances whose heartbeats are evenly spread.
func startSpringApps(t *testing.T, agent *api.Agent) (stop func()) {
	for i := range springApps {
		proccluster.Must(t, agent.ServiceRegister(&api.AgentServiceRegistration{ID: fmt.Sprint("web-", i), Name: "web", Address: fmt.Sprint("127.0.1.", i+1),
			Check: &api.AgentServiceCheck{TTL: springTTL.String(), Status: api.HealthPassing, DeregisterCriticalServiceAfter: "1s"}}))
	}
	ctx, cancel := context.WithCancel(t.Context())
	var requests sync.WaitGroup
	requests.Go(func() {
		for i := 0; retry.Sleep(ctx, springInterval/springApps) == nil; i++ {
			requests.Go(func() { // a lost heartbeat is the subject of the test
				_ = agent.UpdateTTLOpts(fmt.Sprint("service:web-", i%springApps), "", api.HealthPassing, new(api.QueryOptions).WithContext(ctx))
			})
		}
	})
	return func() { cancel(); requests.Wait() }
}

func requireNoFailure(t *testing.T, client *api.Client) {
	passing, _, err := client.Health().Service("web", "", true, nil)
	proccluster.Must(t, err)
	if len(passing) != springApps {
		t.Errorf("%d of %d instances are passing", len(passing), springApps)
	}
	for _, entry := range passing {
		if c := entry.Checks[0]; c.ModifyIndex != c.CreateIndex {
			t.Errorf("the check of %s has changed", entry.Service.ID)
		}
	}
}

func freeze(t *testing.T, s *proccluster.Agent) (heal func()) {
	proccluster.Must(t, s.Freeze())
	return func() { proccluster.Must(t, s.Thaw()) }
}

// partition drops the packets between two groups of agents. HAProxy still reaches all of them.
func partition(t *testing.T, side, others []*proccluster.Agent) (heal func()) {
	ip := func(a *proccluster.Agent) string { return a.Settings["bind_addr"].(string) }
	rules := func(action string) {
		for _, a := range side {
			for _, b := range others {
				if a != b {
					proccluster.Run(t, "iptables", "-w", action, "INPUT", "-s", ip(a), "-d", ip(b), "-j", "DROP")
					proccluster.Run(t, "iptables", "-w", action, "INPUT", "-s", ip(b), "-d", ip(a), "-j", "DROP")
				}
			}
		}
	}
	rules("-A")
	return func() { rules("-D") }
}

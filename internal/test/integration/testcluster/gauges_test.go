package testcluster

import (
	"fmt"
	"strings"
	"testing"

	"lictor/internal/test/kit/tier"
)

func TestAutopilotGaugesAreCurrentOnEveryServer(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	Run(t, 3, 0, `autopilot { cleanup_dead_servers = false }`, func(c *Cluster) {
		expect := func(value int) {
			for _, n := range c.Running() {
				for _, gauge := range []string{"healthy", "failure_tolerance"} {
					line := fmt.Sprintf("\nconsul_autopilot_%s %d\n", gauge, value)
					c.Eventually(n.Name+line, func() bool { return strings.Contains(n.Get("/v1/agent/metrics?format=prometheus"), line) })
				}
			}
		}
		expect(1)
		former := c.Leader()
		if a := former.Request("POST", "/v1/operator/raft/transfer-leader", ""); !a.OK() {
			t.Fatalf("%d %s", a.Status, a.Body)
		}
		c.WaitStable()
		leader := c.Leader()
		for _, n := range c.Running() {
			if n != former && n != leader {
				n.Kill()
				expect(0)
				n.Start()
				expect(1)
			}
		}
	})
}

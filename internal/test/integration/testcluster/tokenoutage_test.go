package testcluster

import (
	"strings"
	"testing"
	"time"
)

// An agent that restarts while it is cut off has no cached token, so it refuses heartbeats.
func TestRefusedHeartbeatsDeregisterNothing(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		downPolicy string
		outage     time.Duration
		heartbeats bool // during the outage
	}{
		"long outage":               {"extend-cache", 3 * time.Minute, true},
		"down policy deny":          {"deny", 3 * time.Minute, true},
		"application backs off":     {"extend-cache", 3 * time.Minute, false},
		"outage ends just too soon": {"extend-cache", 45 * time.Second, true},
	} {
		t.Run(name, func(t *testing.T) {
			Run(t, 1, 1, strings.Replace(aclDenyConfig, "acl {", `acl { down_policy = "`+test.downPolicy+`"`, 1), func(c *Cluster) {
				client := c.Node("c1")
				registered := func(name string) bool { return strings.Contains(client.Get("/v1/agent/services"), name) }
				for _, name := range []string{"alive", "dead"} {
					client.putOK("/v1/agent/service/register",
						`{"Name": "`+name+`", "Check": {"TTL": "15s", "Status": "passing", "DeregisterCriticalServiceAfter": "1m"}}`)
				}
				c.Cut(client)
				client.Kill()
				client.Start()
				start := time.Now()
				for time.Since(start) < test.outage {
					if test.heartbeats && client.Request("PUT", "/v1/agent/check/pass/service:alive", "").OK() {
						c.Fatal("the agent accepted a heartbeat without servers")
					}
					c.Sleep(time.Second)
				}
				c.Heal()
				c.Sleep(35 * time.Second)
				c.Eventually("the agent verifies tokens", func() bool { return client.Request("GET", "/v1/agent/self", "").OK() })
				if !registered("alive") {
					c.Fatal("the live instance was deregistered")
				}
				for range 15 { // the TTL and two periods
					client.putOK("/v1/agent/check/pass/service:alive", "")
					client.expectResponse("PUT /v1/agent/check/pass/service:dead?token=wrong", "", 403, "")
					c.Sleep(10 * time.Second)
				}
				if registered("dead") {
					c.Error("the dead instance is still registered")
				}
			})
		})
	}
}

package testcluster

import (
	"strings"
	"testing"
	"time"

	"lictor/internal/test/kit/tier"
)

// The primary is unreachable for longer than reconnect_timeout_wan, so the secondary no longer lists its servers.
func TestRetryJoinWANAfterPrimaryIsReaped(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	const entry = "/v1/config/service-defaults/web"
	for name, returns := range map[string]bool{"same primary": true, "rebuilt primary": false, "restarted secondary": true} {
		t.Run(name, func(t *testing.T) {
			Run(t, 0, 0, `bootstrap_expect = 1 primary_datacenter = "dc1" reconnect_timeout_wan = "1m"`, func(c *Cluster) {
				primary := c.addJoining("a1", true, "")
				secondary := c.addJoining("b1", true, `datacenter = "dc2" retry_join_wan = ["10.0.0.1", "10.0.0.3"]`)
				federated := func() bool { return secondary.countAlive("/v1/agent/members?wan=1") == 2 }
				primary.putEventually("/v1/config", `{"Kind": "service-defaults", "Name": "web"}`)
				c.Eventually("the entry is replicated", func() bool { return secondary.Request("GET", entry, "").OK() })
				c.Sleep(time.Minute)

				c.Net.Isolate("10.0.0.1")
				if c.Sleep(5 * time.Minute); strings.Contains(secondary.Get("/v1/agent/members?wan=1"), "a1.dc1") {
					t.Error("the primary's server has not been reaped")
				}
				switch name {
				case "rebuilt primary":
					primary.Kill()
					c.addJoining("a2", true, "")
				case "restarted secondary":
					secondary.Kill()
					secondary.Start()
				}
				c.Heal()
				if c.Sleep(2 * time.Minute); federated() != returns || !secondary.Request("GET", entry, "").OK() {
					t.Errorf("the datacenters are federated: %t; want %t, and the config entry retained", federated(), returns)
				}
			})
		})
	}
}

package testcluster

import (
	"strings"
	"testing"
	"time"
)

const denyCalls = `default_intention_policy = "deny"`

// callDecisions reports for each way to ask an agent whether it lets web call db, which no intention matches.
func (n *Node) callDecisions() map[string]bool {
	const request = `{"Target": "db", "ClientCertURI": "spiffe://a.consul/ns/default/dc/dc1/svc/web"}`
	return map[string]bool{
		"check":            strings.Contains(n.Get("/v1/connect/intentions/check?source=web&destination=db&stale"), `"Allowed":true`),
		"cached authorize": strings.Contains(n.Request("POST", "/v1/agent/connect/authorize", request).Body, `"Authorized":true`),
		"topology":         strings.Contains(n.Get("/v1/internal/ui/service-topology/web?kind=&stale"), `"Allowed":true`),
	}
}

func (c *Cluster) wantCallsAllowed(want bool, when string, nodes ...*Node) {
	c.Helper()
	c.Sleep(5 * time.Second)
	for _, n := range nodes {
		for way, allowed := range n.callDecisions() {
			if allowed != want {
				c.Errorf("%s, the %s at %s allows the call: %t", when, way, n.Name, allowed)
			}
		}
	}
}

func TestServerThatOmitsTheIntentionDefaultFollowsADeny(t *testing.T) {
	t.Parallel()
	Run(t, 1, 1, `connect { enabled = true } autopilot { cleanup_dead_servers = false }`, func(c *Cluster) {
		s1, client := c.Leader(), c.Node("c1")
		client.manage("PUT", "/v1/agent/service/register", `{"Name": "db", "Port": 5432, "Connect": {"SidecarService": {}}}`)
		client.manage("PUT", "/v1/agent/service/register",
			`{"Name": "web", "Port": 80, "Connect": {"SidecarService": {"Proxy": {"Upstreams": [{"DestinationName": "db", "LocalBindPort": 1234}]}}}}`)
		c.wantCallsAllowed(true, "without the key", s1, client)

		denying := c.Add("denying", true, "read_replica = true", denyCalls)
		c.WaitStable()
		c.wantCallsAllowed(false, "beside a server that denies", s1, client)

		denying.Crash()
		c.WaitStable()
		c.wantCallsAllowed(false, "while that server is down", s1, client)

		s1.manage("PUT", "/v1/agent/force-leave/denying", "")
		c.wantCallsAllowed(true, "after that server has left", s1, client)
	})
}

func TestServerKeepsItsExplicitIntentionDefault(t *testing.T) {
	t.Parallel()
	Run(t, 1, 0, `connect { enabled = true } `+denyCalls, func(c *Cluster) {
		allowing := c.Add("allowing", true, "read_replica = true", `default_intention_policy = "allow"`)
		c.WaitStable()
		c.Sleep(5 * time.Second)
		if !allowing.callDecisions()["check"] {
			t.Error("a server with an explicit allow denies")
		}
	})
}

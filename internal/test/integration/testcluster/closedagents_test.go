package testcluster

import (
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"lictor/httpapi"
)

// An agentWrite is a request to a route below /v1/agent that changes something.
type agentWrite struct {
	path, body string
	// exempt requests need no token at a client agent that omits ACL settings. docs/operations/security.md lists them.
	exempt bool
}

// cart is the registration that agentWrites refer to.
const cart = `{"Name": "cart", "Port": 80, "Check": {"TTL": "1h", "Status": "passing"}, "Connect": {"SidecarService": {"Check": {"TTL": "1h"}}}}`

func agentWrites() []agentWrite {
	return []agentWrite{
		{path: "service/register", body: `{"Name": "cart", "Port": 81}`},
		{path: "service/register", body: `{"Name": "other", "ID": "cart"}`},
		{path: "service/register", body: `{"Name": "other", "Check": {"CheckID": "service:cart", "TTL": "1h"}}`},
		{path: "service/register", body: `{"Name": "other", "Check": {"CheckID": "_node_maintenance", "TTL": "1h"}}`},
		{path: "service/register", body: `{"Name": "other", "ID": "cart-sidecar-proxy"}`},
		{path: "service/register", body: `{"Name": "other", "Check": {"Args": ["true"], "Interval": "1h"}}`},
		{path: "service/register", body: `{"Name": "cart", "Token": "guessed"}`},
		{path: "service/maintenance/cart?enable=true"},
		{path: "service/deregister/cart"},
		{path: "service/deregister/cart-sidecar-proxy"},
		{path: "check/register", body: `{"Name": "extra", "ServiceID": "cart", "TTL": "1h"}`},
		{path: "check/register", body: `{"Name": "service:cart", "TTL": "1h"}`},
		{path: "check/register", body: `{"Name": "disk", "TTL": "1h"}`},
		{path: "check/register", body: `{"Name": "_node_maintenance", "TTL": "1h"}`},
		{path: "check/warn/service:cart"},
		{path: "check/fail/service:cart"},
		{path: "check/update/service:cart", body: `{"Status": "critical"}`},
		{path: "check/deregister/service:cart"},
		{path: "maintenance?enable=true"},
		{path: "token/agent_recovery", body: `{"Token": "chosen"}`},
		{path: "force-leave/s1"},
		{path: "leave"},
		{path: "check/pass/service:cart", exempt: true},
		{path: "check/update/service:cart", body: `{"Status": "passing"}`, exempt: true},
		{path: "reload", exempt: true},
		{path: "restart", exempt: true},
		{path: "join/10.0.0.1", exempt: true},
		{path: "at-rest/rotate", exempt: true},
		{path: "bootstrap?expect=1", exempt: true}, // a client agent cannot do that
	}
}

func TestAgentWritesCoverEveryRoute(t *testing.T) {
	for _, e := range httpapi.Endpoints() {
		route, ok := strings.CutPrefix(e.Path, "/v1/agent/")
		if !ok || slices.Equal(e.Methods, []string{http.MethodGet}) || route == "connect/authorize" { // that POST changes nothing
			continue
		}
		if !slices.ContainsFunc(agentWrites(), func(w agentWrite) bool { return strings.HasPrefix(w.path, route) }) {
			t.Errorf("agentWrites lacks %s", e.Path)
		}
	}
}

// registerCart registers cart with a new token, which it returns once the catalog has the instance.
func (n *Node) registerCart() string {
	n.cluster.Helper()
	server := n.cluster.Node("s1")
	token := server.serviceToken("cart")
	n.cluster.Eventually("cart is registered", func() bool { return n.Request("PUT", withToken("/v1/agent/service/register", token), cart).OK() })
	n.cluster.Eventually("cart is passing", n.hasPassingCart)
	return token
}

func (n *Node) hasPassingCart() bool {
	return strings.Contains(n.cluster.Node("s1").manage("GET", "/v1/health/service/cart?passing", ""), `"Node":"`+n.Name+`"`)
}

func (n *Node) wantAgentWrite(status int, token, path, body string) {
	n.cluster.Helper()
	if r := n.Request("PUT", withToken("/v1/agent/"+path, token), body); r.Status != status {
		n.cluster.Errorf("%s %s at %s: %d %s, want %d", path, body, n.Name, r.Status, r.Body, status)
	}
}

func TestEveryAgentIsClosedUnderDefaultDeny(t *testing.T) {
	t.Parallel()
	Run(t, 0, 0, "enable_script_checks = true", func(c *Cluster) {
		s1 := c.Add("s1", true, "bootstrap_expect = 1", closedConfig)
		stranger := s1.serviceToken("stranger")
		c.Add("c1", false, closedConfig)
		var omitting []*Node
		for name, incomplete := range incompleteACLConfigs {
			c.Add("server-"+name, true, incomplete)
			omitting = append(omitting, c.Add("client-"+name, false, incomplete))
		}
		for _, n := range c.Running() {
			n.registerCart()
			for _, w := range agentWrites() {
				if w.exempt && slices.Contains(omitting, n) {
					if r := n.Request("PUT", "/v1/agent/"+w.path, w.body); r.Status == http.StatusForbidden {
						t.Errorf("%s at %s: %s", w.path, n.Name, r.Body)
					}
					continue
				}
				status := http.StatusForbidden
				if strings.HasPrefix(w.path, "token/") && !n.Cfg.ACL.Enabled {
					status = http.StatusUnauthorized // ACL support disabled
				}
				for _, token := range []string{"", "unknown", stranger} {
					n.wantAgentWrite(status, token, w.path, w.body)
				}
			}
		}
		c.Sleep(time.Minute)
		for _, n := range c.Running() {
			if !n.hasPassingCart() {
				t.Errorf("the instance on %s left discovery", n.Name)
			}
		}
	})
}

// runOmittingClient starts a server that denies by default, and a client agent for each way to omit an ACL setting.
func runOmittingClient(t *testing.T, scenario func(c *Cluster, client *Node)) {
	t.Parallel()
	for name, incomplete := range incompleteACLConfigs {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			Run(t, 0, 0, "", func(c *Cluster) {
				c.Add("s1", true, "bootstrap_expect = 1", closedConfig)
				scenario(c, c.Add("c1", false, incomplete, `acl { tokens { agent_recovery = "recovery" } }`))
			})
		})
	}
}

func TestOmittingClientAcceptsTokensThatTheServersAllow(t *testing.T) {
	runOmittingClient(t, func(c *Cluster, client *Node) {
		client.registerCart()
		rotated := c.Node("s1").serviceToken("cart")
		client.wantAgentWrite(http.StatusOK, rotated, "check/fail/service:cart", "")
		client.wantAgentWrite(http.StatusOK, "", "service/register", `{"Name": "cart", "Token": "`+rotated+`"}`)
		client.wantAgentWrite(http.StatusOK, managementToken, "service/deregister/cart", "")

		client.Crash()
		client.Settings = `acl { tokens { default = "` + rotated + `" } }`
		client.Start()
		client.registerCart()
		client.wantAgentWrite(http.StatusOK, "", "service/deregister/cart", "")
		client.wantAgentWrite(http.StatusOK, managementToken, "check/register", `{"Name": "disk", "TTL": "1h"}`)
		client.wantAgentWrite(http.StatusOK, managementToken, "maintenance?enable=true", "")
	})
}

// The catalog ignores the letter case of IDs, and the agent does not.
func TestNamesakeDoesNotChangeAnotherRegistration(t *testing.T) {
	runOmittingClient(t, func(c *Cluster, client *Node) {
		client.registerCart()
		stranger := c.Node("s1").serviceToken("stranger")
		const namesake = `{"Name": "stranger", "ID": "CART", "Check": {"TTL": "1h"}}`
		for _, token := range []string{"", stranger} {
			client.wantAgentWrite(http.StatusForbidden, token, "service/register", `{"Name": "stranger", "Check": {"CheckID": "SERVICE:CART", "TTL": "1h"}}`)
			for _, w := range []agentWrite{
				{path: "service/register", body: namesake},
				{path: "check/fail/service:CART"},
				{path: "service/maintenance/CART?enable=true"},
				{path: "service/deregister/CART"},
			} {
				client.wantAgentWrite(http.StatusOK, token, w.path, w.body)
				c.Sleep(time.Second)
				if health := c.Node("s1").manage("GET", "/v1/health/service/cart?passing", ""); !strings.Contains(health, `"service:cart"`) {
					c.Errorf("after %s %s, the passing instances are %s", w.path, w.body, health)
				}
			}
		}
	})
}

func TestOmittingClientProtectsTheChecksOfItsNode(t *testing.T) {
	runOmittingClient(t, func(c *Cluster, client *Node) {
		client.registerCart()
		for _, id := range []string{"serfHealth", "SERFHEALTH", "_NODE_MAINTENANCE"} {
			client.wantAgentWrite(http.StatusForbidden, "", "service/register", `{"Name": "other", "Check": {"CheckID": "`+id+`", "TTL": "1h"}}`)
		}
	})
}

func TestOmittingClientDuringAnOutage(t *testing.T) {
	runOmittingClient(t, func(c *Cluster, client *Node) {
		owner := client.registerCart()
		c.Node("s1").Crash()
		c.Sleep(time.Minute)
		if r := client.Request("PUT", "/v1/agent/service/deregister/cart", ""); r.OK() {
			c.Error("the outage opened the agent")
		}
		if !client.Cfg.ACL.Enabled { // otherwise it resolves every token, as it always has
			client.wantAgentWrite(http.StatusOK, "", "check/pass/service:cart", "")
			client.wantAgentWrite(http.StatusOK, owner, "check/fail/service:cart", "")
			client.wantAgentWrite(http.StatusOK, owner, "service/deregister/cart", "")
			client.wantAgentWrite(http.StatusOK, managementToken, "check/register", `{"Name": "disk", "TTL": "1h"}`)
		}
		client.wantAgentWrite(http.StatusOK, "recovery", "leave", "")
	})
}

func TestOmittingClientIsClosedWhileItRejoins(t *testing.T) {
	runOmittingClient(t, func(c *Cluster, client *Node) {
		client.registerCart()
		client.Crash()
		client.Start()
		client.wantAgentWrite(http.StatusForbidden, "", "service/deregister/cart", "")
	})
}

// Such an agent cannot tell a cluster without ACLs from one that denies by default.
func TestClientThatKnowsNoServerIsOpen(t *testing.T) {
	t.Parallel()
	Run(t, 0, 1, "", func(c *Cluster) {
		client := c.Node("c1")
		client.wantAgentWrite(http.StatusOK, "first", "service/register", cart)
		client.wantAgentWrite(http.StatusOK, "second", "service/deregister/cart", "")
		client.wantAgentWrite(http.StatusOK, "", "leave", "")
	})
}

func TestClientIsOpenUnlessItOmitsSettingsAndTheServersDeny(t *testing.T) {
	t.Parallel()
	for name, config := range map[string]struct{ server, client string }{
		"servers without ACLs":     {"", ""},
		"servers that allow":       {closedConfig + "\n" + `acl { default_policy = "allow" }`, ""},
		"explicit false":           {closedConfig, `acl { enabled = false }`},
		"explicit default_policy":  {closedConfig, `acl { enabled = true default_policy = "allow" }`},
		"leftover keys on servers": {`acl { enabled = false default_policy = "deny" }`, ""},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			Run(t, 0, 0, "", func(c *Cluster) {
				c.Add("s1", true, "bootstrap_expect = 1", config.server)
				client := c.Add("c1", false, config.client)
				client.manage("PUT", "/v1/agent/service/register", cart)
				client.wantAgentWrite(http.StatusOK, "", "service/deregister/cart", "")
			})
		})
	}
}

func TestCheckSecurityNamesTheOmittedKey(t *testing.T) {
	runOmittingClient(t, func(c *Cluster, client *Node) {
		client.registerCart()
		if findings := client.manage("GET", "/v1/agent/security", ""); strings.Count(findings, "relies on servers that deny by default") != 1 {
			c.Errorf("the findings are %s", findings)
		}
	})
}

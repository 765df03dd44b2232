package testcluster

import (
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"strings"
	"testing"
	"time"
)

// closedConfig denies by default, and gives requests without a token nothing.
const closedConfig = `acl { enabled = true default_policy = "deny" tokens { initial_management = "` + managementToken + `" agent = "` + managementToken + `" } }`

// incompleteACLConfigs are the ways to omit an ACL setting.
var incompleteACLConfigs = map[string]string{
	"without-enabled": `acl { tokens { agent = "` + managementToken + `" } }`,
	"without-policy":  `acl { enabled = true tokens { agent = "` + managementToken + `" } }`,
}

// withToken adds a token to a path.
func withToken(path, token string) string {
	if strings.Contains(path, "?") {
		return path + "&token=" + token
	}
	return path + "?token=" + token
}

// manage sends a request with the management token until it succeeds, and returns the body.
func (n *Node) manage(method, path, body string) string {
	n.cluster.Helper()
	var r Response
	n.cluster.Eventually(method+" "+path+" succeeds at "+n.Name, func() bool {
		r = n.Request(method, withToken(path, managementToken), body)
		return r.OK()
	})
	return r.Body
}

// serviceToken returns the secret of a new token that may register a service.
func (n *Node) serviceToken(service string) string {
	n.cluster.Helper()
	var token struct{ SecretID string }
	body := n.manage("PUT", "/v1/acl/token", fmt.Sprintf(`{"ServiceIdentities": [{"ServiceName": %q}]}`, service))
	if err := json.Unmarshal([]byte(body), &token); err != nil {
		n.cluster.Fatal(err)
	}
	return token.SecretID
}

// lead makes a server the leader, with the management token.
func (n *Node) lead() {
	n.cluster.Helper()
	n.cluster.Eventually(n.Name+" leads", func() bool {
		leader := n.cluster.Leader()
		if leader != n {
			leader.Request("POST", withToken("/v1/operator/raft/transfer-leader?id="+n.NodeID, managementToken), "")
		}
		return leader == n
	})
}

// wantClosed checks that no running server answers a caller without a token, or allows a connection without an intention.
func (c *Cluster) wantClosed() {
	c.Helper()
	for _, n := range c.servers() {
		decision := n.Get(withToken("/v1/connect/intentions/check?source=web&destination=db", managementToken))
		if strings.Contains(decision, `"Allowed":true`) {
			c.Errorf("a connection without an intention, at %s: %s", n.Name, decision)
		}
		for _, request := range []string{"PUT /v1/kv/other", "GET /v1/kv/secret", "GET /v1/kv/secret?stale", "GET /v1/kv/secret?consistent",
			"GET /v1/snapshot", "GET /v1/operator/keyring", "GET /v1/agent/self", "PUT /v1/agent/maintenance?enable=true"} {
			method, path, _ := strings.Cut(request, " ")
			if r := n.Request(method, path, ""); r.Status != http.StatusForbidden {
				c.Errorf("%s at %s while %s leads: %d %.80s", request, n.Name, c.Leader().Name, r.Status, r.Body)
			}
		}
	}
}

// startMixedServers starts s1 and s2, which deny by default, and s3 with another configuration. It stores the key secret.
func (c *Cluster) startMixedServers(third string) *Node {
	c.Add("s1", true, "bootstrap_expect = 2", closedConfig)
	c.Add("s2", true, "bootstrap_expect = 2", closedConfig).manage("PUT", "/v1/kv/secret", "password")
	s3 := c.Add("s3", true, third)
	c.Eventually("s3 votes", func() bool {
		if r := s3.Request("GET", "/v1/kv/secret?raw&stale", ""); r.Body == "password" && !strings.Contains(third, "enabled = false") {
			c.Fatal("s3 returned the key while it joined")
		}
		return strings.Count(c.Node("s1").Get("/v1/status/peers"), ":8300") == 3
	})
	return s3
}

func TestServerThatOmitsACLSettingsEnforcesThem(t *testing.T) {
	t.Parallel()
	for name, incomplete := range incompleteACLConfigs {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			Run(t, 0, 0, "", func(c *Cluster) {
				s3 := c.startMixedServers(incomplete)
				c.wantClosed()
				s3.lead()
				c.wantClosed()

				token := c.Node("s1").serviceToken("web")
				c.Node("s1").manage("PUT", withToken("/v1/agent/service/register", token), `{"Name": "web"}`)
				s3.manage("POST", "/v1/query", `{"Name": "q", "Token": "`+token+`", "Service": {"Service": "web"}}`)
				c.Node("s1").manage("PUT", "/v1/acl/token/00000000-0000-0000-0000-000000000002", `{"TemplatedPolicies": [{"TemplateName": "builtin/dns"}]}`)
				c.Eventually("the anonymous token's policy applies", func() bool { return strings.Contains(s3.Get("/v1/query/q/execute"), `"ID":"web"`) })
				if r := s3.Request("PUT", withToken("/v1/kv/other", token), ""); r.Status != http.StatusForbidden {
					t.Errorf("a write that the token's policies do not mention: %d %s", r.Status, r.Body)
				}

				c.Node("s1").Crash()
				c.Node("s2").Crash()
				c.Sleep(time.Minute)
				if r := s3.Request("GET", "/v1/kv/secret?stale", ""); r.Status != http.StatusForbidden {
					t.Errorf("a stale read after the other servers have failed: %d %s", r.Status, r.Body)
				}
			})
		})
	}
}

// A restored snapshot makes the tokens and keys available before gossip has found anybody.
func TestRestartedServerWithoutACLSettingsWaitsForTheOthers(t *testing.T) {
	t.Parallel()
	Run(t, 0, 0, "", func(c *Cluster) {
		s3 := c.startMixedServers("")
		s3.manage("GET", "/v1/snapshot?stale", "")
		s3.Crash()
		c.Cut(s3)
		s3.Start()
		if r := s3.Request("GET", "/v1/kv/secret?raw&stale", ""); r.OK() {
			t.Errorf("a stale read of the isolated server: %d %s", r.Status, r.Body)
		}
		for _, path := range []string{"/v1/status/leader", "/v1/agent/members"} {
			if r := s3.Request("GET", path, ""); !r.OK() {
				t.Errorf("%s: %d %s", path, r.Status, r.Body)
			}
		}
		c.Heal()
		s3.manage("GET", "/v1/kv/secret", "")
		c.wantClosed()
	})
}

func TestFirstLeaderWithoutACLSettingsYields(t *testing.T) {
	t.Parallel()
	Run(t, 0, 0, "", func(c *Cluster) {
		s1 := c.Add("s1", true, "bootstrap_expect = 1")
		s1.PutWithRetry("secret", "password")
		c.Add("s2", true, closedConfig).manage("GET", "/v1/acl/token/self", "")
		s1.lead()
		c.wantClosed()
	})
}

// A read replica never leads, so nobody could ever create a token.
func TestClusterWithoutTokensIsNotLockedOut(t *testing.T) {
	t.Parallel()
	Run(t, 1, 0, "", func(c *Cluster) {
		c.Add("replica", true, "read_replica = true", closedConfig)
		c.Sleep(time.Minute)
		c.Node("s1").Put("key", "value")
		c.Node("replica").Quit()
	})
}

// A server that is only in gossip never leads either, and nobody would have the token to remove it.
func TestServerOutsideRaftDoesNotLockOutAClusterWithoutTokens(t *testing.T) {
	t.Parallel()
	for dc := 1; dc <= 2; dc++ {
		Federate(t, 2, 1, 0, `primary_datacenter = "dc1"`, func(f *Federation) {
			c := f.DC(dc)
			leader := c.Leader()
			client := c.Add(leader.Name+"-client", false)
			stray := c.newNode(leader.Name+"-stray", true, closedConfig)
			c.Net.BlockIncoming(stray.Addr, 8300)
			stray.Start()
			c.Sleep(time.Minute)
			if peers := leader.Get("/v1/status/peers"); strings.Contains(peers, stray.Addr+":") {
				t.Fatalf("the server has joined Raft: %s", peers)
			}
			leader.Put("key", "value")
			if r := client.Request("PUT", "/v1/agent/maintenance?enable=false", ""); !r.OK() {
				t.Errorf("a request that the client agent guards: %d %s", r.Status, r.Body)
			}
			stray.Crash()
			c.Sleep(time.Minute)
			leader.Put("key", "value")
		})
	}
}

func TestACLsEndWithTheLastServerThatDenies(t *testing.T) {
	t.Parallel()
	Run(t, 0, 0, "", func(c *Cluster) {
		s3 := c.startMixedServers("")
		for _, name := range []string{"s1", "s2"} {
			if r := s3.Request("GET", "/v1/kv/secret?stale", ""); r.Status != http.StatusForbidden {
				t.Errorf("before %s drops the settings: %d %s", name, r.Status, r.Body)
			}
			n := c.Node(name)
			n.Crash()
			n.hcl = nil
			n.Start()
			n.manage("GET", "/v1/kv/secret", "")
		}
		for _, n := range c.servers() {
			c.Eventually(n.Name+" is open", func() bool { return n.Get("/v1/kv/secret?raw") == "password" })
		}
	})
}

func TestServerWithExplicitACLSettingsKeepsThem(t *testing.T) {
	t.Parallel()
	Run(t, 0, 0, "", func(c *Cluster) {
		s3 := c.startMixedServers("acl { enabled = false }")
		c.Eventually("s3 is open", func() bool { return s3.Get("/v1/kv/secret?raw") == "password" })
	})
}

// Such a server also omits enable_token_replication, so it asks the primary datacenter.
func TestSecondaryServerThatOmitsACLSettingsEnforcesThem(t *testing.T) {
	t.Parallel()
	Federate(t, 2, 1, 0, `primary_datacenter = "dc1"`, func(f *Federation) {
		primary, secondary := f.DC(1), f.DC(2)
		for _, n := range []*Node{primary.Leader(), secondary.Leader()} {
			n.Crash()
			n.Settings = closedConfig + "\n" + `acl { tokens { replication = "` + managementToken + `" } }`
			n.Start()
			n.manage("PUT", "/v1/kv/secret", "password")
		}
		added := secondary.Add("added", true, `primary_datacenter = "dc1"`)
		added.manage("GET", "/v1/kv/secret", "")
		added.lead()
		secondary.wantClosed()

		unaware := secondary.Add("unaware", true) // it even takes its datacenter for the primary
		secondary.Eventually("the server votes", func() bool { return strings.Count(unaware.Get("/v1/status/peers"), ":8300") == 3 })
		secondary.wantClosed()
		for _, n := range append(primary.Running(), secondary.Running()...) { // the final checks need a default token
			n.Crash()
		}
	})
}

// A replaced server has a new ID, so Raft has no server that denies until the leader adds it. Here no leader can.
func TestSecondaryStaysClosedWhileItsServerIsReplaced(t *testing.T) {
	t.Parallel()
	const knowsPrimary = `primary_datacenter = "dc1"`
	t.Run("with-primary", func(t *testing.T) { replaceServerOfSecondary(t, knowsPrimary, false) })
	t.Run("without-primary", func(t *testing.T) { replaceServerOfSecondary(t, "", false) })
	t.Run("primary-inherits", func(t *testing.T) { replaceServerOfSecondary(t, knowsPrimary, true) })
}

// replaceServerOfSecondary replaces the only server that denies, and checks that a second server with the settings stays closed.
// With primaryInherits, the primary's only server in the WAN pool omits the ACL settings.
func replaceServerOfSecondary(t *testing.T, settings string, primaryInherits bool) {
	t.Parallel()
	Federate(t, 2, 1, 0, `primary_datacenter = "dc1"`, func(f *Federation) {
		primary, secondary := f.DC(1), f.DC(2)
		first, replaced := primary.Leader(), secondary.Leader()
		if primaryInherits {
			inheriting := primary.Add("inheriting", true, settings)
			primary.Eventually("the server votes", func() bool { return strings.Count(inheriting.Get("/v1/status/peers"), ":8300") == 2 })
		}
		for _, n := range []*Node{first, replaced} {
			n.Crash()
			n.Settings = closedConfig + "\n" + `acl { tokens { replication = "` + managementToken + `" } }`
			if primaryInherits && n == first {
				n.Settings += "\nports { serf_wan = -1 }"
			}
			n.Start()
			n.manage("PUT", "/v1/kv/secret", "password")
		}
		added := secondary.Add("added", true, settings, `acl { tokens { agent_recovery = "recovery" } }`)
		secondary.Eventually("the server votes", func() bool { return strings.Count(added.Get("/v1/status/peers"), ":8300") == 2 })
		secondary.Eventually("the server has the state", func() bool {
			return added.Request("GET", "/v1/kv/secret?stale", "").Status == http.StatusForbidden
		})

		replaced.Crash()
		secondary.Sleep(time.Minute)
		if r := added.Request("GET", "/v1/kv/secret?raw&stale", ""); r.Status != http.StatusForbidden {
			t.Errorf("a read without a token while the server is down: %d %s", r.Status, r.Body)
		}
		if err := os.RemoveAll(replaced.Cfg.DataDir()); err != nil {
			t.Fatal(err)
		}
		replaced.Settings += "\nbootstrap = false bootstrap_expect = 0"
		replaced.Start()
		secondary.Eventually("gossip has the new ID", func() bool {
			return strings.Contains(added.Get(withToken("/v1/agent/members", "recovery")), replaced.NodeID)
		})
		secondary.Sleep(time.Second)
		if r := added.Request("GET", "/v1/kv/secret?raw&stale", ""); r.Status != http.StatusForbidden {
			t.Errorf("a read without a token: %d %s", r.Status, r.Body)
		}
		for _, n := range append(primary.Running(), secondary.Running()...) { // the final checks need a default token
			n.Crash()
		}
	})
}

// Only a leader with ACLs stores the anonymous token, so this secondary's state does not show that it is closed.
func TestSecondaryStaysClosedIfItsServerThatDeniesNeverLed(t *testing.T) {
	t.Parallel()
	const settings = `primary_datacenter = "dc1" autopilot { cleanup_dead_servers = false }`
	Federate(t, 2, 1, 0, settings, func(f *Federation) {
		first, secondary := f.DC(1).Leader(), f.DC(2)
		secondary.Leader().manage("PUT", "/v1/kv/secret", "password")
		first.Crash()
		first.Settings = closedConfig
		first.Start()
		denying := secondary.Add("denying", true, closedConfig)
		added := secondary.Add("added", true)
		secondary.Eventually("the servers vote", func() bool { return strings.Count(added.Get("/v1/status/peers"), ":8300") == 3 })

		denying.Crash()
		secondary.Sleep(time.Minute)
		if r := added.Request("GET", "/v1/kv/secret?raw&stale", ""); r.Status != http.StatusForbidden {
			t.Errorf("a read without a token while the server is down: %d %s", r.Status, r.Body)
		}
		for _, n := range append(secondary.Running(), first) { // the final checks need a default token
			n.Crash()
		}
	})
}

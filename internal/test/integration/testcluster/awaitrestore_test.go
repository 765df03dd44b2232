package testcluster

import (
	"net/http"
	"strings"
	"testing"
)

func TestAwaitRestore(t *testing.T) {
	t.Parallel()
	const root, unknown = "11111111-1111-4111-8111-111111111111", "22222222-2222-4222-8222-222222222222"
	for name, acls := range map[string]string{
		"open": "",
		"acls": `acl { enabled = true default_policy = "deny" tokens { initial_management = "` + root + `" default = "` + root + `" } }`,
	} {
		t.Run(name, func(t *testing.T) {
			var snapshot string
			Run(t, 1, 0, acls, func(c *Cluster) {
				c.Leader().Put("key", "saved")
				snapshot = c.Leader().Get("/v1/snapshot")
			})
			Run(t, 0, 0, acls, func(c *Cluster) {
				for _, name := range []string{"s1", "s2", "s3"} {
					c.Add(name, true, "bootstrap_expect = 3 await_restore = true")
				}
				client := c.Add("c1", false)
				var leader *Node
				restart := func() {
					for _, n := range c.all[:3] {
						n.Crash()
					}
					for _, n := range c.all[:3] {
						n.Start()
					}
				}
				elected := func() bool {
					for _, leader = range c.all[:3] {
						if strings.Contains(leader.Get("/v1/agent/self"), `"leader":"true"`) {
							return true
						}
					}
					return false
				}
				c.Eventually("a leader", elected)
				restart()
				c.Eventually("a leader", elected)
				for _, n := range c.all[:3] {
					if members := n.Get("/v1/agent/members"); strings.Contains(members, `"c1"`) {
						c.Errorf("%s admitted the client before the restore", n.Name)
					}
					for _, request := range []string{"PUT /v1/kv/key", "GET /v1/kv/key", "GET /v1/kv/key?stale&token=" + unknown, "GET /v1/catalog/services?stale",
						"GET /v1/health/service/web?cached", "GET /v1/health/service/web?stale&index=1&wait=1s", "GET /v1/snapshot?stale",
						"GET /v1/connect/ca/roots", "PUT /v1/session/renew/" + unknown} {
						method, path, _ := strings.Cut(request, " ")
						if a := n.Request(method, path, ""); a.Status < 500 || !strings.Contains(a.Body, "No cluster leader") {
							c.Errorf("%s: %s: %d %.200s", n.Name, request, a.Status, a.Body)
						}
					}
					if got := n.Get("/v1/status/leader"); strings.TrimSpace(got) != `""` {
						c.Errorf("%s reports leader %s", n.Name, got)
					}
				}
				if a := client.Request(http.MethodGet, "/v1/health/service/web?stale", ""); a.Status < 500 {
					c.Errorf("the client answered before the restore: %d %.200s", a.Status, a.Body)
				}
				if acls != "" {
					for _, path := range []string{"/v1/snapshot?token=" + unknown, "/v1/snapshot?initial&token=" + unknown, "/v1/snapshot?initial&token=anonymous"} {
						if leader.Request(http.MethodPut, path, snapshot).OK() {
							c.Fatalf("%s was accepted", path)
						}
					}
				}
				if a := leader.Request(http.MethodPut, "/v1/snapshot?initial", snapshot); !a.OK() {
					c.Fatalf("restore: %d %s", a.Status, a.Body)
				}
				everywhere := func(want string) {
					for _, n := range c.Running() {
						c.Eventually(want+" on "+n.Name, func() bool { got, _ := n.Value("key", "stale"); return got == want })
					}
				}
				everywhere("saved")
				client.Put("key", "newer")
				restart()
				c.Add("s4", true, "await_restore = true")
				everywhere("newer")
				for _, n := range c.Running() {
					if a := n.Request(http.MethodPut, "/v1/snapshot?initial", snapshot); a.Status/100 != 4 {
						c.Errorf("second initial restore on %s: %d %s", n.Name, a.Status, a.Body)
					}
				}
				everywhere("newer")
			})
		})
	}
}

// Servers with await_restore form a cluster of the requested size, whatever their configuration. Other servers refuse.
func TestBootstrapOverride(t *testing.T) {
	t.Parallel()
	const root = "11111111-1111-4111-8111-111111111111"
	const acls = `acl { enabled = true default_policy = "deny" tokens { initial_management = "` + root + `" } }`
	Run(t, 0, 0, acls, func(c *Cluster) {
		servers := []*Node{c.Add("s1", true, "bootstrap_expect = 0 await_restore = true"), c.Add("s2", true, "bootstrap_expect = 4 await_restore = true"),
			c.Add("s3", true, "bootstrap_expect = 5 await_restore = true")}
		want := func(n *Node, query string, status int) {
			if a := n.Request(http.MethodPut, "/v1/agent/bootstrap?"+query, ""); a.Status != status {
				c.Errorf("%s with %s: got %d %s, want %d", n.Name, query, a.Status, a.Body, status)
			}
		}
		want(servers[0], "expect=3", http.StatusForbidden)
		want(servers[0], "expect=0&token="+root, http.StatusBadRequest)
		for _, n := range servers {
			want(n, "expect=3&token="+root, http.StatusOK)
		}
		for _, n := range servers {
			c.Eventually("a leader on "+n.Name, func() bool { return !strings.Contains(n.Get("/v1/agent/self?token="+root), `"leader_addr":""`) })
			want(n, "expect=1&token="+root, http.StatusConflict)
		}
		if peers := servers[0].Get("/v1/operator/raft/configuration?token=" + root); strings.Count(peers, `"Voter":true`) != 3 {
			c.Errorf("want three voters: %s", peers)
		}
	})
	Run(t, 0, 0, "", func(c *Cluster) {
		if a := c.Add("s1", true, "bootstrap_expect = 3").Request(http.MethodPut, "/v1/agent/bootstrap?expect=1", ""); a.Status != http.StatusConflict {
			c.Errorf("without await_restore: %d %s", a.Status, a.Body)
		}
	})
}

func TestRefusedRestoreNamesInitialManagement(t *testing.T) {
	t.Parallel()
	const unknown = "22222222-2222-4222-8222-222222222222"
	Run(t, 0, 0, `acl { enabled = true default_policy = "deny" }`, func(c *Cluster) {
		var servers []*Node
		for _, name := range []string{"s1", "s2", "s3"} {
			servers = append(servers, c.Add(name, true, "bootstrap_expect = 3 await_restore = true"))
		}
		for _, n := range servers {
			for query, text := range map[string]string{"token=" + unknown: "No cluster leader", "initial&token=" + unknown: "No cluster leader",
				"token=": "Permission denied", "initial": "Permission denied"} {
				c.Eventually(n.Name+" to name the setting for ?"+query, func() bool {
					a := n.Request(http.MethodPut, "/v1/snapshot?"+query, "snapshot")
					return !a.OK() && strings.Contains(a.Body, text) && strings.Count(a.Body, "acl.tokens.initial_management") == 1
				})
			}
		}
	})
}

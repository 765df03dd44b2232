package testcluster

import (
	"encoding/json"
	"net/http"
	"strings"
	"testing"
	"time"
)

// revocableToken creates a management token that n has already seen.
func revocableToken(t *testing.T, leader, n *Node) (secret string, revoke func()) {
	t.Helper()
	var token struct{ AccessorID, SecretID string }
	a := leader.Request("PUT", "/v1/acl/token", `{"Policies": [{"Name": "global-management"}]}`)
	if err := json.Unmarshal([]byte(a.Body), &token); err != nil {
		t.Fatalf("create token: %d %s", a.Status, a.Body)
	}
	if a := n.Request("PUT", "/v1/event/fire/e?token="+token.SecretID, ""); !a.OK() {
		t.Fatalf("use token: %d %s", a.Status, a.Body)
	}
	return token.SecretID, func() {
		if a := leader.Request("DELETE", "/v1/acl/token/"+token.AccessorID, ""); !a.OK() {
			t.Fatalf("delete token: %d %s", a.Status, a.Body)
		}
	}
}

func TestFollowerRejectsRevokedToken(t *testing.T) {
	t.Parallel()
	Run(t, 3, 0, aclDenyConfig, func(c *Cluster) {
		leader, follower := c.Leader(), c.Follower()
		for _, request := range []string{"PUT /v1/event/fire/e?", "GET /v1/event/list?", "GET /v1/agent/self?", "GET /v1/agent/services?",
			"PUT /v1/agent/maintenance?enable=true&", "GET /v1/operator/keyring?", "GET /v1/operator/autopilot/configuration?"} {
			secret, revoke := revocableToken(t, leader, follower)
			revoke()
			method, path, _ := strings.Cut(request, " ")
			if a := follower.Request(method, path+"token="+secret, ""); a.Status != http.StatusForbidden {
				t.Errorf("%s: %d %.100s", request, a.Status, a.Body)
			}
		}
	})
}

func TestTokensAtServerWithoutLeader(t *testing.T) {
	t.Parallel()
	for policy, write := range map[string]int{"extend-cache": 200, "deny": 500} {
		t.Run(policy, func(t *testing.T) {
			config := strings.Replace(aclDenyConfig, "tokens {", `down_policy = "`+policy+`" tokens { agent_recovery = "rescue"`, 1)
			Run(t, 3, 0, config, func(c *Cluster) {
				leader, follower := c.Leader(), c.Follower()
				revoked, revoke := revocableToken(t, leader, follower)
				c.Cut(follower)
				revoke()
				c.Sleep(20 * time.Second)
				for request, want := range map[string]int{
					"PUT /v1/event/fire/e?token=" + revoked:    500,
					"GET /v1/agent/self":                       200,
					"GET /v1/agent/members":                    200,
					"PUT /v1/agent/token/dns":                  write,
					"PUT /v1/agent/token/dns?token=rescue":     200,
					"GET /v1/catalog/nodes?stale&token=rescue": 200,
					"GET /v1/kv/k?stale&token=rescue":          403,
				} {
					method, path, _ := strings.Cut(request, " ")
					if a := follower.Request(method, path, "{}"); a.Status != want {
						t.Errorf("%s: %d %.100s, want %d", request, a.Status, a.Body, want)
					}
				}
				c.Heal()
				c.WaitStable()
			})
		})
	}
}

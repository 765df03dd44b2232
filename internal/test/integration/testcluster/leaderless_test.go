package testcluster

import (
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"
)

// aclObject is the part of a policy, role or token that these tests use.
type aclObject struct{ ID, AccessorID, SecretID string }

func (n *Node) writeACL(method, path, body string) (created aclObject) {
	n.cluster.Helper()
	a := n.Request(method, "/v1/acl/"+path, body)
	if !a.OK() || (method == "PUT" && json.Unmarshal([]byte(a.Body), &created) != nil) {
		n.cluster.Fatalf("%s %s: %d %s", method, path, a.Status, a.Body)
	}
	return created
}

// newOperator creates a policy, a role that links to it, and a token that links to the role.
func (n *Node) newOperator(name string) (policy, role, token aclObject) {
	n.cluster.Helper()
	const rules = `agent_prefix "" { policy = "write" } node_prefix "" { policy = "read" } operator = "write" keyring = "read"`
	policy = n.writeACL("PUT", "policy", fmt.Sprintf(`{"Name": %q, "Rules": %q}`, name, rules))
	role = n.writeACL("PUT", "role", fmt.Sprintf(`{"Name": %q, "Policies": [{"ID": %q}]}`, name, policy.ID))
	token = n.writeACL("PUT", "token", fmt.Sprintf(`{"Roles": [{"ID": %q}]}`, role.ID))
	return policy, role, token
}

func TestLeaderlessRestartedServerAuthorizesFromItsLog(t *testing.T) {
	t.Parallel()
	for _, snapshot := range []bool{true, false} {
		t.Run(fmt.Sprint("snapshot=", snapshot), func(t *testing.T) {
			Run(t, 3, 0, aclDenyConfig, func(c *Cluster) {
				leader, first := c.Leader(), c.Follower()
				_, _, early := leader.newOperator("early")
				_, _, deleted := leader.newOperator("deleted")
				_, _, unlinked := leader.newOperator("unlinked")
				_, role, withoutRole := leader.newOperator("without-role")
				policy, _, narrowed := leader.newOperator("narrowed")
				if snapshot {
					first.snapshotNow()
				}
				_, _, late := leader.newOperator("late")
				leader.writeACL("DELETE", "token/"+deleted.AccessorID, "")
				leader.writeACL("PUT", "token/"+unlinked.AccessorID, `{"Description": "no links"}`)
				leader.writeACL("DELETE", "role/"+role.ID, "")
				leader.writeACL("PUT", "policy/"+policy.ID, `{"Name": "narrowed", "Rules": "keyring = \"read\""}`)
				c.Sleep(time.Second)
				servers := c.servers()
				for _, n := range servers {
					n.Crash()
				}
				first.Start()

				for _, token := range []aclObject{early, late} {
					for _, request := range []string{"GET /v1/agent/self?", "GET /v1/agent/members?", "GET /v1/agent/metrics?", "GET /v1/agent/host?",
						"PUT /v1/agent/join/" + first.Addr + "?", "GET /v1/operator/raft/configuration?stale&", "GET /v1/operator/top?",
						"GET /v1/catalog/datacenters?", "GET /v1/coordinate/datacenters?"} {
						method, path, _ := strings.Cut(request, " ")
						if a := first.Request(method, path+"token="+token.SecretID, ""); !a.OK() {
							t.Errorf("%s: %d %.200s", request, a.Status, a.Body)
						}
					}
				}
				for _, path := range []string{"/v1/agent/self?token=", "/v1/operator/raft/configuration?stale&token="} {
					for _, token := range []aclObject{unlinked, withoutRole, narrowed} {
						if a := first.Request("GET", path+token.SecretID, ""); a.Status != http.StatusForbidden {
							t.Errorf("%s without permission: %d %.200s", path, a.Status, a.Body)
						}
					}
					for _, secret := range []string{deleted.SecretID, "unknown"} {
						a := first.Request("GET", path+secret, "")
						if !strings.HasPrefix(a.Body, "No cluster leader") || !strings.Contains(a.Body, "acl.tokens.agent_recovery") {
							t.Errorf("%s%s: %d %.200s", path, secret, a.Status, a.Body)
						}
					}
				}

				for _, n := range servers {
					if n != first {
						n.Start()
					}
				}
				c.WaitStable()
			})
		})
	}
}

// The log of a restarted server lacks the revocations that it missed.
func TestRestartedServerWaitsForLeaderBeforeTrustingItsLog(t *testing.T) {
	t.Parallel()
	Run(t, 3, 0, aclDenyConfig, func(c *Cluster) {
		leader, follower := c.Leader(), c.Follower()
		secret, revoke := revocableToken(t, leader, follower)
		follower.Crash()
		revoke()
		follower.Start()
		for range 20 {
			if a := follower.Request("GET", "/v1/agent/self?token="+secret, ""); a.OK() {
				t.Fatal("the revoked token was accepted")
			}
			c.Sleep(100 * time.Millisecond)
		}
		c.WaitStable()
	})
}

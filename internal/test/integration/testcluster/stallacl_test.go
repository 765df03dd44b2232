package testcluster

import (
	"net/http"
	"testing"
	"time"
)

// A stalled server never applies a revocation, so it must not accept or resolve a token that the other servers have deleted.
func TestStalledServersAcceptNoRevokedToken(t *testing.T) {
	t.Parallel()
	const accessor, secret = "aaaaaaaa-0000-4000-8000-000000000001", "bbbbbbbb-0000-4000-8000-000000000001"
	for name, fault := range diskFaults {
		t.Run(name, func(t *testing.T) {
			Run(t, 3, 4, aclDenyConfig, func(c *Cluster) {
				defer c.repairDisks()
				leader, stalled := c.Leader(), c.Follower()
				c.Eventually("the token is created", func() bool {
					return leader.Request("PUT", "/v1/acl/token",
						`{"AccessorID": "`+accessor+`", "SecretID": "`+secret+`", "Policies": [{"Name": "global-management"}]}`).OK()
				})
				c.Sleep(time.Second)
				fault(&stalled.Disk)
				leader.requireResponse(time.Second, "DELETE /v1/acl/token/"+accessor, http.StatusOK, "true")
				c.Sleep(detectStall)

				for _, n := range c.Running() {
					n.requireResponse(3*time.Second, "GET /v1/agent/self?token="+secret, http.StatusForbidden, "ACL not found")
				}
				stalled.requireResponse(time.Second, "PUT /v1/agent/maintenance?enable=true&token="+secret, http.StatusInternalServerError, "stalled")
				stalled.requireResponse(time.Second, "GET /v1/agent/self", http.StatusOK, stalled.Name)
			})
		})
	}
}

package testcluster

import (
	"fmt"
	"regexp"
	"strings"
	"testing"
	"time"
)

// runWithDeployToken runs three servers and a client agent with ACLs, and a management token with the description "deploy".
func runWithDeployToken(t *testing.T, scenario func(c *Cluster, accessor, withToken string)) {
	acls := fmt.Sprintf(`log_level = "info" acl { enabled = true default_policy = "deny" tokens { initial_management = %[1]q agent = %[1]q default = %[1]q } }`, managementToken)
	Run(t, 3, 1, acls, func(c *Cluster) {
		c.Eventually("ACLs are ready", func() bool { return c.Leader().Request("GET", "/v1/acl/tokens", "").OK() })
		token := c.Leader().mustPut("/v1/acl/token", `{"Description": "deploy", "Policies": [{"Name": "global-management"}]}`)
		scenario(c, token["AccessorID"].(string), "token="+token["SecretID"].(string))
	})
}

func TestRevisionsKeepTheirAuthorAndNote(t *testing.T) {
	t.Parallel()
	runWithDeployToken(t, func(c *Cluster, accessor, withToken string) {
		n := c.Node("c1")
		n.putOK("/v1/kv-history/settings/app/", "")
		n.putOK("/v1/kv/app/a?note=by+put&"+withToken, "1")
		index := n.Request("GET", "/v1/kv-list/app/", "").Header.Get("X-Consul-Index")
		c.Follower().putOK("/v1/txn?note=by+txn&"+withToken, `[{"KV": {"Verb": "set", "Key": "app/a", "Value": "Mg=="}}]`)
		n.expectResponse("DELETE /v1/acl/token/"+accessor, "", 200, "")
		n.expectResponse("GET /v1/kv-list/app/?index="+index, "", 200, `"AccessorID":"`+accessor+`","Author":"deploy","Note":"by txn"`)
		c.Leader().Crash()
		c.Leader()
		n.expectResponse("GET /v1/kv/app/a?history", "", 200, `"Author":"deploy","Note":"by put"`)
		n.expectResponse("GET /v1/kv-list/none/", "", 200, "[]")
		n.expectResponse("GET /v1/kv-search/?q=2", "", 200, `"Key":"app/a"`)
		n.expectResponse("GET /v1/kv-search/?q=none", "", 200, `"Matches":[]`)
	})
}

func TestDestructiveOperationsAreLogged(t *testing.T) {
	t.Parallel()
	runWithDeployToken(t, func(c *Cluster, accessor, withToken string) {
		n := c.Node("c1")
		for i := range 24 {
			n.putOK(fmt.Sprintf("/v1/kv/%d/%d", i%2, i), "v")
			n.putOK("/v1/catalog/register", fmt.Sprintf(`{"Node": "n%d", "Address": "192.0.2.7", "Service": {"Service": "s%d"}}`, i%2, i))
		}
		id := n.session("")
		saved := n.Get("/v1/snapshot")
		n.putOK("/v1/session/destroy/"+id, "")
		n.expectResponse("DELETE /v1/kv/0/?recurse&"+withToken, "", 200, "true")
		n.putOK("/v1/txn?"+withToken, `[{"KV": {"Verb": "delete-tree", "Key": "1/"}}]`)
		n.putOK("/v1/catalog/deregister?"+withToken, `{"Node": "n0"}`)
		for i := range 24 { // half of them are not on n1
			n.putOK("/v1/catalog/deregister?"+withToken, fmt.Sprintf(`{"Node": "n1", "ServiceID": "s%d"}`, i))
		}
		c.Sleep(6 * time.Second)
		n.putOK("/v1/snapshot?"+withToken, saved)
		log := c.Leader().log.String()
		for _, want := range []string{`deleted keys recursively: prefix=0/ .*count=12`, `deleted keys recursively: prefix=1/ .*count=12`,
			`deregistered a node .*node=n0 count=12`, `deregistered many .*count=12`, `restored a snapshot: keys=24 previous_keys=0 .* sessions=1 previous_sessions=0`} {
			if !regexp.MustCompile(want + ` accessor=` + accessor + ` source=192.0.2.1`).MatchString(log) {
				t.Errorf("the leader did not log %q", want)
			}
		}
		if strings.Contains(log, strings.TrimPrefix(withToken, "token=")) {
			t.Error("the log has the token's secret")
		}
	})
}

func TestDefaultQuotaLeavesTheOperatorInControl(t *testing.T) {
	t.Parallel()
	runWithDeployToken(t, func(c *Cluster, accessor, withToken string) {
		n := c.Node("c1")
		secret := strings.TrimPrefix(withToken, "token=")
		n.expectResponse("PUT /v1/operator/quota/q", `{"AccessorID": "`+secret+`", "MaxReadRate": 1}`, 400, "secret of a token")
		n.putOK("/v1/operator/quota/q", `{"MaxWriteRate": 1, "MaxReadRate": 1}`)
		n.Request("PUT", "/v1/kv/a", "")
		n.expectResponse("PUT /v1/kv/a", "", 429, "quota")
		for range 3 {
			n.expectResponse("GET /v1/operator/raft/configuration", "", 200, "")
		}
		n.expectResponse("DELETE /v1/acl/token/"+accessor, "", 200, "")
	})
}

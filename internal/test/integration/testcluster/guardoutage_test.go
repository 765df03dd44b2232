package testcluster

import (
	"encoding/json"
	"net/http"
	"testing"
)

// A client agent with acl.enabled but without default_policy caches tokens for its reads, which it allows by default.
func TestGuardedRequestsUseCachedTokensInAnOutage(t *testing.T) {
	t.Parallel()
	Run(t, 0, 0, "", func(c *Cluster) {
		server := c.Add("s1", true, "bootstrap_expect = 1", closedConfig)
		client := c.Add("c1", false, incompleteACLConfigs["without-policy"])
		client.manage("PUT", "/v1/agent/service/register", `{"Name": "web"}`)
		scheduler := server.serviceToken("web")
		var powerless struct{ SecretID string }
		if err := json.Unmarshal([]byte(server.manage("PUT", "/v1/acl/token", "{}")), &powerless); err != nil {
			t.Fatal(err)
		}
		for _, token := range []string{scheduler, powerless.SecretID} {
			c.Eventually("the agent allows a read", func() bool { return client.Request("GET", withToken("/v1/agent/self", token), "").OK() })
		}
		server.Crash()
		for _, path := range []string{"/v1/agent/service/maintenance/web?enable=true", "/v1/agent/service/deregister/web"} {
			if r := client.Request("PUT", withToken(path, powerless.SecretID), ""); r.Status != http.StatusForbidden {
				t.Errorf("%s with a token without policies: %d %s", path, r.Status, r.Body)
			}
			if r := client.Request("PUT", withToken(path, scheduler), ""); !r.OK() {
				t.Errorf("%s with service:write: %d %s", path, r.Status, r.Body)
			}
		}
	})
}

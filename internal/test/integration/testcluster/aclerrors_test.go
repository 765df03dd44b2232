package testcluster

import (
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// A client agent recognizes an unknown token in a server's response.
func TestClientRecognizesUnknownToken(t *testing.T) {
	t.Parallel()
	path := filepath.Join(t.TempDir(), "audit.json")
	Run(t, 1, 0, aclDenyConfig, func(c *Cluster) {
		client := c.Add("c1", false, fmt.Sprintf(`audit { enabled = true sink "all" { type = "file" format = "json" path = %q } }`, path))
		c.WaitStable()
		accessor, secret := c.Leader().newToken("writers", false)
		a := client.Request("GET", "/v1/acl/token/self?token="+accessor, "")
		if a.Status != http.StatusForbidden || a.Body != "token does not exist: ACL not found" {
			c.Errorf("unknown token: %d %s", a.Status, a.Body)
		}
		client.Get("/v1/acl/token/" + secret)
		client.Get("/v1/acl/token/" + accessor)
		c.Eventually("the audit log shows the accessor ID", func() bool {
			log, _ := os.ReadFile(path)
			if strings.Contains(string(log), secret) {
				c.Fatal("the audit log contains the secret")
			}
			return strings.Contains(string(log), "/v1/acl/token/"+accessor)
		})
	})
}

// A client agent that has relayed the servers' refusal of a deleted token no longer accepts it from its token cache.
func TestClientEvictsRefusedToken(t *testing.T) {
	t.Parallel()
	runWithDeployToken(t, func(c *Cluster, _, _ string) {
		client := c.Node("c1")
		for _, request := range []string{"PUT /v1/kv/a?", "GET /v1/kv/a?", "GET /v1/catalog/nodes?cached&", "GET /v1/snapshot?", "PUT /v1/snapshot?"} {
			token := c.Leader().mustPut("/v1/acl/token", `{"Policies": [{"Name": "global-management"}]}`)
			withToken := "token=" + token["SecretID"].(string)
			register := func() Response {
				return client.Request("PUT", "/v1/agent/service/register?"+withToken, `{"Name": "web"}`)
			}
			if a := register(); !a.OK() {
				c.Fatalf("register with a valid token: %d %s", a.Status, a.Body)
			}
			if a := c.Leader().Request("DELETE", "/v1/acl/token/"+token["AccessorID"].(string), ""); !a.OK() {
				c.Fatalf("delete the token: %d %s", a.Status, a.Body)
			}
			method, path, _ := strings.Cut(request, " ")
			if a := client.Request(method, path+withToken, ""); a.Status != http.StatusForbidden {
				c.Fatalf("%s with a deleted token: %d %s", request, a.Status, a.Body)
			}
			if a := register(); a.Status != http.StatusForbidden {
				c.Errorf("register after %s was refused: %d %s", request, a.Status, a.Body)
			}
		}
	})
}

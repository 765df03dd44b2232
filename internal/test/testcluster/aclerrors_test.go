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

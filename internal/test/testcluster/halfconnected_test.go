package testcluster

import (
	"net/http"
	"strings"
	"testing"
	"time"
)

func TestClientAvoidsServerWithoutLeader(t *testing.T) {
	Run(t, 3, 1, strings.Replace(aclDenyConfig, "tokens {", `token_ttl = "2s" tokens {`, 1), func(c *Cluster) {
		client := c.Node("c1")
		for _, n := range c.servers() { // the client prefers one of them
			token := c.Leader().writeACL("PUT", "token", `{"Policies": [{"Name": "global-management"}]}`)
			c.Sleep(time.Second)
			c.cutFromServers(n)
			c.Sleep(10 * time.Second)
			c.Leader().Put("k", n.Name)
			c.Leader().writeACL("DELETE", "token/"+token.AccessorID, "")
			for range 5 {
				c.Sleep(3 * time.Second)
				if a := client.Request("GET", "/v1/agent/self?token="+token.SecretID, ""); a.Status != http.StatusForbidden {
					c.Fatalf("a deleted token gets status %d while %s is cut off", a.Status, n.Name)
				}
				if a := client.Request("GET", "/v1/kv/k?stale&raw", ""); a.Body != n.Name {
					c.Fatalf("a stale read gets %d %q while %s is cut off", a.Status, a.Body, n.Name)
				}
			}
			c.Heal()
			c.WaitStable()
			c.Sleep(30 * time.Second)
		}
	})
}

package testcluster

import (
	"net/http"
	"strings"
	"testing"
)

func TestAnonymousTokenReadsItself(t *testing.T) {
	t.Parallel()
	const root = "11111111-1111-4111-8111-111111111111"
	Run(t, 0, 0, `acl { enabled = true default_policy = "deny" tokens { initial_management = "`+root+`" agent = "`+root+`" } }`, func(c *Cluster) {
		nodes := []*Node{c.Add("s1", true, "bootstrap_expect = 1"), c.Add("c1", false), c.Add("c2", false, `acl { tokens { default = "anonymous" } }`)}
		for _, n := range nodes {
			c.Eventually("ACLs on "+n.Name, func() bool { return n.Request(http.MethodGet, "/v1/acl/token/self?token="+root, "").OK() })
			if a := n.Request(http.MethodGet, "/v1/acl/token/self", ""); a.Status != http.StatusForbidden {
				c.Errorf("%s without a token: %d %s", n.Name, a.Status, a.Body)
			}
		}
		for _, n := range nodes[:2] {
			a := n.Request(http.MethodGet, "/v1/acl/token/self?token=anonymous", "")
			if !a.OK() || !strings.Contains(a.Body, "00000000-0000-0000-0000-000000000002") {
				c.Errorf("%s with the secret: %d %s", n.Name, a.Status, a.Body)
			}
		}
	})
}

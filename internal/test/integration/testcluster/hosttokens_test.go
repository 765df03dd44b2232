package testcluster

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"
)

// replaceTokens removes a running host, and joins it again after a pause.
func (c *enrolledCluster) replaceTokens(n *Node, pause time.Duration) {
	c.Helper()
	old := n.Tokens.Agent()
	c.operate("DELETE", "/host/"+n.Name+"?force&free", "")
	c.Sleep(pause)
	n.Settings = fmt.Sprintf("enrollment { server_addresses = [%q] }", c.Leader().Addr)
	c.check(c.host(n).Join(c.Context(), map[bool]string{true: c.Founding.ServerToken, false: c.Founding.ClientToken}[n.Server]))
	c.Eventually("the agent has a new token", func() bool { return n.Tokens.Agent() != old })
	c.Leader().expectResponse("GET /v1/acl/token/self?token="+old, "", http.StatusForbidden, "")
}

func TestHostWithReplacedTokensStaysInCatalog(t *testing.T) {
	for _, name := range []string{"c1", "s3"} {
		for _, seconds := range []time.Duration{0, 3, 15} {
			t.Run(fmt.Sprintf("%s/%ds", name, seconds), func(t *testing.T) {
				runEnrolled(t, 3, 4, "", func(c *enrolledCluster) {
					c.awaitWorking()
					n := c.Node(name)
					n.putEventually("/v1/agent/service/register", `{"Name": "web"}`)
					c.replaceTokens(n, seconds*time.Second)
					c.Sleep(10 * time.Second)
					for second := 10; second < 30; second++ {
						if got := c.Leader().Get("/v1/health/service/web?passing"); !strings.Contains(got, "serfHealth") {
							c.Fatalf("%d s after the join, the healthy instances are %s", second, got)
						}
						c.Sleep(time.Second)
					}
				})
			})
		}
	}
}

func TestOnlyVoterReplacesItsTokens(t *testing.T) {
	runEnrolled(t, 2, 1, "", func(c *enrolledCluster) {
		c.awaitWorking()
		n := c.Node("s2")
		c.replaceTokens(n, time.Second) // this eviction must not apply again
		c.awaitWorking()
		c.Eventually("both servers vote", func() bool { return len(c.Voters()) == 2 })
		c.operate("DELETE", "/host/s1?force&free", "")
		c.Node("s1").Kill()
		c.awaitWorking()

		n.putEventually("/v1/session/create", `{"Name": "held"}`)
		c.replaceTokens(n, 20*time.Second)
		c.awaitWorking()
		n.expectResponse("GET /v1/session/list", "", http.StatusOK, "held")
	})
}

package testcluster

import (
	"net/http"
	"strings"
	"testing"
	"time"
)

// A heartbeat reaches each check that had its ID, and that its token may write.
func TestHeartbeatsToASharedTTLCheckID(t *testing.T) {
	runOmittingClient(t, func(c *Cluster, client *Node) {
		server := c.Node("s1")
		web, api := server.serviceToken("web"), server.serviceToken("api")
		for _, n := range []*Node{server, client} {
			send := func(want int, token, path, passing string) {
				c.Helper()
				n.wantAgentWrite(want, token, path, "")
				c.Sleep(time.Second)
				for _, name := range []string{"web", "api"} {
					health := server.manage("GET", "/v1/health/service/"+name+"?passing", "")
					if strings.Contains(health, `"beat`) != strings.Contains(passing, name) {
						c.Errorf("after %s, the passing instances of %s are %s", path, name, health)
					}
				}
			}
			for _, name := range []string{"web", "api"} {
				n.wantAgentWrite(http.StatusOK, managementToken, "service/register", `{"Name": "`+name+`", "Check": {"CheckID": "beat", "TTL": "1h"}}`)
			}
			send(http.StatusOK, managementToken, "check/pass/beat", "web api")
			send(http.StatusForbidden, "", "check/fail/beat", "web api")
			send(http.StatusOK, web, "check/fail/beat", "api")
			send(http.StatusOK, web, "check/pass/beat", "web api")
			send(http.StatusOK, api, "check/fail/beat", "web")
			send(http.StatusOK, api, "service/deregister/api", "web")
			send(http.StatusForbidden, api, "check/fail/beat", "web")
			send(http.StatusOK, web, "check/fail/beat", "")
			send(http.StatusOK, web, "check/pass/beat", "web")
			send(http.StatusOK, web, "service/deregister/web", "")
			send(http.StatusNotFound, web, "check/pass/beat", "")
		}
	})
}

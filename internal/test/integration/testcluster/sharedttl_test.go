package testcluster

import (
	"fmt"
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

// A wait for each instance in turn would also delay the heartbeat of the next, whose TTL could end meanwhile.
func TestHeartbeatToASharedIDWaitsForOneSync(t *testing.T) {
	t.Parallel()
	Run(t, 1, 1, "", func(c *Cluster) {
		const instances = 6
		server, client := c.Node("s1"), c.Node("c1")
		for i := range instances {
			client.putOK("/v1/agent/service/register", fmt.Sprintf(`{"Name": "web", "ID": "web-%d", "Check": {"CheckID": "beat", "TTL": "1h"}}`, i))
		}
		client.putOK("/v1/agent/check/pass/beat", "")
		if got := strings.Count(server.Get("/v1/health/checks/web"), `"Status":"passing"`); got != instances {
			c.Errorf("%d checks pass in the catalog when the heartbeat returns, want %d", got, instances)
		}
		c.Cut(client)
		start := time.Now()
		client.putOK("/v1/agent/check/fail/beat", "")
		if took := time.Since(start); took > 2*time.Second {
			c.Errorf("without a server, the heartbeat took %s, want at most 2s", took)
		}
	})
}

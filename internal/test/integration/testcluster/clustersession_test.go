package testcluster

import (
	"strings"
	"testing"

	"lictor/internal/session"
)

const registerPath = "PUT /v1/agent/service/register"

const denyByDefaultConfig = `acl { enabled = true default_policy = "deny" tokens { initial_management = "` + managementToken +
	`" agent = "` + managementToken + `" default = "` + managementToken + `" } }`

func TestSessionOnClusterCheckOutlivesItsAgent(t *testing.T) {
	t.Parallel()
	Run(t, 1, 2, clusterRegistrationConfig+denyByDefaultConfig, func(c *Cluster) {
		first, second := c.Node("c1"), c.Node("c2")
		own := "?token=" + c.tokenWith(`service "web" { policy = "write" } session_prefix "c" { policy = "write" }`)
		foreign := "?token=" + c.tokenWith(`service "web" { policy = "write" } session "s1" { policy = "write" }`)
		first.expectResponse(registerPath+own, webInstance(`"TTL": "1h", "Status": "passing"`), 200, "")
		first.putOK("/v1/agent/check/register", `{"Name": "disk", "TTL": "1h", "Status": "passing"}`)
		first.expectResponse("PUT /v1/session/create"+own, `{"Checks": ["disk", "service:web-1"]}`, 400, "cannot depend on both")
		first.expectResponse("PUT /v1/session/create"+foreign, `{"Checks": ["service:web-1"]}`, 403, "Permission denied")
		var ids []string
		for _, body := range []string{`{"ServiceChecks": [{"ID": "service:web-1"}]}`, `{"Checks": ["serfHealth", "service:web-1"], "TTL": "1h"}`} {
			ids = append(ids, decodeJSON[session.Session](c, first.Request("PUT", "/v1/session/create"+own, body).Body).ID)
		}
		first.Quit()
		c.Eventually("the agent's node is gone", func() bool { return !strings.Contains(second.Get("/v1/catalog/nodes"), `"c1"`) })
		for _, id := range ids {
			second.expectResponse("PUT /v1/session/renew/"+id+own, "", 200, `"Node":"_cluster"`)
			second.expectResponse("GET /v1/session/info/"+id+own, "", 200, id)
			second.expectResponse("GET /v1/session/info/"+id+foreign, "", 200, "[]")
			second.expectResponse("PUT /v1/session/destroy/"+id+foreign, "", 403, "Permission denied")
		}
		second.expectResponse("PUT /v1/session/destroy/"+ids[0]+own, "", 200, "")
		second.putOK("/v1/agent/check/fail/service:web-1", "")
		second.expectResponse("GET /v1/session/list", "", 200, "[]")
	})
}

package testcluster

import (
	"strings"
	"testing"
	"time"

	"lictor/internal/session"
)

func webAt(address, check string) string {
	return strings.Replace(webInstance(check), "10.9.0.1", address, 1)
}

func TestReturningInstanceGetsItsID(t *testing.T) {
	t.Parallel()
	Run(t, 1, 1, clusterRegistrationConfig, func(c *Cluster) {
		n := c.Node("c1")
		const check, heartbeat = `"TTL": "10s", "Status": "passing"`, "/v1/agent/check/pass/service:web-1"
		beat := func(times int) (refused Response) {
			for range times {
				if r := n.Request("PUT", heartbeat, ""); !r.OK() {
					return r
				}
				c.Sleep(4 * time.Second)
			}
			return Response{}
		}
		n.putOK("/v1/agent/service/register", webAt("10.9.0.1", check))
		beat(4)
		n.expectResponse(registerPath, webAt("10.9.0.2", check), 409, "at address 10.9.0.1")
		c.Sleep(time.Second) // shifts the holder's heartbeats
		if r := beat(6); r.Status != 0 {
			t.Fatalf("the healthy holder's heartbeat: %d %s", r.Status, r.Body)
		}
		n.expectResponse("GET /v1/agent/checks?diagnosis", "", 200, "an instance at 10.9.0.2 was refused")
		if got := n.Get("/v1/agent/checks"); strings.Contains(got, "disputed") {
			t.Errorf("a plain request lists the dispute: %s", got)
		}

		c.Sleep(time.Second) // the holder has died, and returns before its TTL has run out
		n.expectResponse(registerPath, webAt("10.9.0.3", check), 409, "at address 10.9.0.1")
		c.Sleep(10 * time.Second)
		if r := beat(1); r.Status != 404 || len(c.checksOf("web")) != 0 {
			t.Fatalf("heartbeats keep the dead address: %d %s", r.Status, r.Body)
		}
		n.putOK("/v1/agent/service/register", webAt("10.9.0.3", check))
		if r := beat(6); r.Status != 0 {
			t.Fatalf("the new holder's heartbeat: %d %s", r.Status, r.Body)
		}

		n.putOK("/v1/agent/check/register", `{"Name": "leader", "ServiceID": "web-1", "TTL": "1h", "Status": "passing"}`)
		id := decodeJSON[session.Session](c, n.Request("PUT", "/v1/session/create", `{"Checks": ["leader"]}`).Body).ID
		c.Eventually("the instance expires", func() bool { return strings.Contains(n.Get("/v1/health/checks/web"), "TTL expired") })
		n.putOK("/v1/agent/service/register", webAt("10.9.0.4", `"TTL": "10s"`))
		c.awaitLogged(`replaced a service instance: .*id=web-1 address=10.9.0.3 reason="check service:web-1 was critical, and 10.9.0.4 registered`)
		n.putOK(heartbeat, "")
		n.expectResponse("GET /v1/agent/health/service/id/web-1", "", 503, "10.9.0.4")
		n.expectResponse("PUT /v1/session/renew/"+id, "", 404, "")
		n.putOK("/v1/agent/check/pass/leader", "")
		n.expectResponse("GET /v1/health/service/web?passing", "", 200, "10.9.0.4")
	})
}

func TestDuplicateWithItsOwnTokenCannotSendHeartbeats(t *testing.T) {
	t.Parallel()
	Run(t, 1, 1, clusterRegistrationConfig+denyByDefaultConfig, func(c *Cluster) {
		n := c.Node("c1")
		holder, duplicate := "?token="+c.tokenWith(`service "web" { policy = "write" }`), "?token="+c.tokenWith(`service "web" { policy = "write" }`)
		n.expectResponse(registerPath+holder, webAt("10.9.0.1", `"TTL": "1h", "Status": "passing"`), 200, "")
		n.expectResponse(registerPath+duplicate, webAt("10.9.0.2", `"TTL": "1h"`), 409, "")
		n.expectResponse("PUT /v1/agent/check/fail/service:web-1"+duplicate, "", 409, "registration was refused")
		n.expectResponse("GET /v1/health/service/web?passing", "", 200, "10.9.0.1")
		n.expectResponse("PUT /v1/agent/check/pass/service:web-1"+holder, "", 200, "")
	})
}

package testcluster

import (
	"fmt"
	"strings"
	"testing"
	"time"
)

// enableClusterRegistration restarts a server with cluster_registration.
func (n *Node) enableClusterRegistration() {
	n.Shutdown()
	n.Settings = clusterRegistrationConfig
	n.Start()
	n.cluster.Leader()
}

func TestMoveKeepsChecksStatusAndTags(t *testing.T) {
	t.Parallel()
	Run(t, 1, 0, "", func(c *Cluster) {
		n := c.Leader()
		n.putOK("/v1/agent/service/register", taggedWeb("replica"))
		n.putOK("/v1/agent/check/register", `{"Name": "sealed", "Notes": "unseal it", "ServiceID": "web-1", "TTL": "40s"}`)
		n.putOK("/v1/agent/check/register", `{"Name": "alias", "ServiceID": "web-1", "AliasService": "db"}`)
		n.enableClusterRegistration()
		n.putOK("/v1/agent/check/warn/service:web-1?note=slow", "")
		n.putOK("/v1/agent/check/fail/sealed?note=still", "")
		c.Sleep(5 * time.Second)
		n.overrideTag("s1", "primary")

		n.expectResponse(registerPath, taggedWeb("replica"), 400, `its check "alias" has type alias, which needs an agent`)
		if checks := c.checksOf("web"); len(checks) != 3 || checks[0].Node != "s1" {
			t.Fatalf("after the refused move: %+v", checks)
		}
		n.putOK("/v1/agent/check/deregister/alias", "")
		for range 2 {
			n.putOK("/v1/agent/service/register", taggedWeb("replica"))
			var got []string
			for _, check := range c.checksOf("web") {
				got = append(got, fmt.Sprintf("%s %s %s %s %s %v", check.Node, check.CheckID, check.Status, check.Output, check.Notes, check.ServiceTags))
			}
			if want := "_cluster sealed critical still unseal it [primary]; _cluster service:web-1 warning slow  [primary]"; strings.Join(got, "; ") != want {
				t.Errorf("got %q, want %q", got, want)
			}
		}
		n.putOK("/v1/agent/check/pass/sealed", "")
		c.Sleep(time.Minute)
		n.expectResponse("GET /v1/agent/checks", "", 200, "TTL expired")
	})
}

func TestServiceWithSidecarStaysOnItsAgent(t *testing.T) {
	t.Parallel()
	Run(t, 1, 0, "", func(c *Cluster) {
		n := c.Leader()
		n.putOK("/v1/agent/service/register", `{"ID": "web-1", "Name": "web", "Port": 80, "Connect": {"SidecarService": {}}}`)
		n.enableClusterRegistration()
		n.expectResponse(registerPath, webInstance(`"TTL": "1h"`), 409, "it has a sidecar")
		n.expectResponse("GET /v1/agent/services", "", 200, "web-1-sidecar-proxy")
	})
}

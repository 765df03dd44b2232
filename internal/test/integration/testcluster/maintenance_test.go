package testcluster

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"time"
)

const webInMaintenance = `"_service_maintenance:web"`

func (n *Node) putOK(path, body string) string {
	n.cluster.Helper()
	r := n.Request("PUT", path, body)
	if !r.OK() {
		n.cluster.Fatalf("PUT %s at %s: %d %s", path, n.Name, r.Status, r.Body)
	}
	return r.Body
}

// expectMaintenance waits for the owner to agree within three seconds. The catalog must agree at once, and across full syncs.
func (c *Cluster) expectMaintenance(owner *Node, check string, want bool, query string) {
	c.Helper()
	for i := range 8 {
		if got := c.Leader().Get("/v1/health/node/" + owner.Name + query); strings.Contains(got, check) != want {
			c.Fatalf("check %s in the catalog: want %t, got %s", check, want, got)
		}
		if got := owner.Get("/v1/agent/checks" + query); i >= 3 && strings.Contains(got, check) != want {
			c.Fatalf("check %s on the agent: want %t, got %s", check, want, got)
		}
		if c.Sleep(time.Second); i == 3 {
			c.Sleep(2 * time.Minute)
		}
	}
}

func TestLocalAndRemoteMaintenanceAreOneState(t *testing.T) {
	t.Parallel()
	Run(t, 1, 1, "", func(c *Cluster) {
		server, owner := c.Node("s1"), c.Node("c1")
		const remote, local = "/v1/catalog/maintenance/c1?service=web&enable=", "/v1/agent/service/maintenance/web?enable="
		owner.putOK("/v1/agent/service/register", `{"Name": "web"}`)
		server.putOK(remote+"true", "")
		owner.putOK("/v1/agent/service/register?replace-existing-checks=true", `{"Name": "web", "Port": 2}`)
		c.expectMaintenance(owner, webInMaintenance, true, "")
		owner.putOK(local+"false", "")
		c.expectMaintenance(owner, webInMaintenance, false, "")

		server.putOK(remote+"true", "")
		owner.putOK(local+"false", "") // before the agent has adopted the request
		c.expectMaintenance(owner, webInMaintenance, false, "")

		owner.putOK(local+"true", "")
		server.putOK(remote+"false", "")
		c.expectMaintenance(owner, webInMaintenance, false, "")

		owner.putOK("/v1/catalog/maintenance/s1?enable=true", "")
		c.expectMaintenance(server, `"_node_maintenance"`, true, "")
	})
}

func TestDrainWhileOwnerIsDown(t *testing.T) {
	t.Parallel()
	Run(t, 1, 1, "", func(c *Cluster) {
		server, owner := c.Node("s1"), c.Node("c1")
		owner.putOK("/v1/agent/service/register", `{"Name": "web"}`)
		// restart fails if a blocking query ever sees the instance passing.
		restart := func(check string) {
			c.Helper()
			done := make(chan struct{})
			go func() {
				defer close(done)
				for index, end := "0", time.Now().Add(20*time.Second); time.Now().Before(end); {
					r := server.Request("GET", "/v1/health/service/web?wait=1s&index="+index, "")
					if index = r.Header.Get("X-Consul-Index"); strings.Contains(r.Body, `"web"`) && !strings.Contains(r.Body, check) {
						c.Errorf("the instance was not in maintenance: %s", r.Body)
					}
				}
			}()
			owner.Start()
			<-done
			c.expectMaintenance(owner, check, true, "")
		}
		leave := func() {
			owner.Quit()
			c.Eventually("the node is deregistered", func() bool { return !strings.Contains(server.Get("/v1/catalog/nodes"), `"c1"`) })
		}
		owner.Kill()
		c.WaitStable()
		server.putOK("/v1/catalog/maintenance/c1?service=web&enable=true", "")
		restart(webInMaintenance)
		leave()
		restart(webInMaintenance)

		owner.Kill()
		server.putOK("/v1/catalog/maintenance/c1?service=web&enable=false", "")
		owner.Start()
		c.expectMaintenance(owner, webInMaintenance, false, "")

		leave()
		server.putOK("/v1/catalog/maintenance/c1?enable=true", "")
		restart(`"_node_maintenance"`)
		leave()
		restart(`"_node_maintenance"`)
	})
}

func TestDrainWithoutAgentToken(t *testing.T) {
	t.Parallel()
	const root = "00000000-aaaa-4aaa-8aaa-000000000001"
	Run(t, 1, 1, fmt.Sprintf(`acl { enabled = true default_policy = "deny" tokens { initial_management = %q default = %[1]q } }`, root), func(c *Cluster) {
		server, owner := c.Node("s1"), c.Node("c1")
		owner.putOK("/v1/agent/token/default", `{"Token": "anonymous"}`)
		defer owner.putOK("/v1/agent/token/default?token="+root, `{"Token": "`+root+`"}`) // Run lists the members
		var web struct{ SecretID string }
		if err := json.Unmarshal([]byte(server.putOK("/v1/acl/token?token="+root, `{"ServiceIdentities": [{"ServiceName": "web"}]}`)), &web); err != nil {
			c.Fatal(err)
		}
		owner.putOK("/v1/agent/service/register?token="+web.SecretID, `{"Name": "web"}`)
		c.Eventually("the service is synced", func() bool { return strings.Contains(server.Get("/v1/catalog/services?token="+root), "web") })
		server.putOK("/v1/catalog/maintenance/c1?service=web&enable=true&token="+web.SecretID, "")
		c.expectMaintenance(owner, webInMaintenance, true, "?token="+root)

		// No token of the agent can adopt a request for the node. It holds in the catalog, and a local change still ends it.
		server.putOK("/v1/catalog/maintenance/c1?enable=true&token="+root, "")
		c.Sleep(3 * time.Minute)
		if got := server.Get("/v1/health/node/c1?token=" + root); !strings.Contains(got, "_node_maintenance") {
			c.Fatalf("the node is not in maintenance: %s", got)
		}
		owner.putOK("/v1/agent/maintenance?enable=false&token="+root, "")
		c.expectMaintenance(owner, `"_node_maintenance"`, false, "?token="+root)
	})
}

package testcluster

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"lictor/catalog"
)

const clusterRegistrationConfig = `cluster_registration { enabled = true } `

func webInstance(check string) string {
	return `{"ID": "web-1", "Name": "web", "Address": "10.9.0.1", "Port": 80, "Check": {` + check + `}}`
}

// expectResponse sends a request such as "GET /v1/agent/services", and requires a status and a part of the body.
func (n *Node) expectResponse(request, body string, status int, text string) {
	n.cluster.Helper()
	method, path, _ := strings.Cut(request, " ")
	if r := n.Request(method, path, body); r.Status != status || !strings.Contains(r.Body, text) {
		n.cluster.Errorf("%s %s at %s: got %d %s, want %d %s", request, body, n.Name, r.Status, r.Body, status, text)
	}
}

func TestEveryAgentServesClusterRegistrations(t *testing.T) {
	t.Parallel()
	Run(t, 3, 2, clusterRegistrationConfig, func(c *Cluster) {
		c.Node("c1").putOK("/v1/agent/service/register", webInstance(`"TTL": "1h"`))
		c.Node("c1").Quit()
		for i, n := range c.Running() {
			n.putOK(fmt.Sprint("/v1/agent/check/warn/service:web-1?note=warned-", i), "")
			n.expectResponse("GET /v1/agent/health/service/id/web-1", "", http.StatusTooManyRequests, fmt.Sprint("warned-", i))
			n.putOK("/v1/agent/check/update/service:web-1", `{"Status": "passing", "Output": "fine"}`)
			n.expectResponse("GET /v1/health/service/web?passing", "", 200, "10.9.0.1")
			n.expectResponse("GET /v1/agent/health/service/name/web", "", 200, `"AggregatedStatus":"passing"`)
			n.expectResponse("GET /v1/agent/services", "", 200, `"web-1":{`)
			n.expectResponse("GET /v1/agent/service/web-1", "", 200, `"Address":"10.9.0.1"`)
			n.expectResponse("GET /v1/agent/checks", "", 200, `"Output":"fine"`)
		}

		a, b := c.Node("c2"), c.Follower()
		a.putOK("/v1/agent/check/register", `{"Name": "extra", "ServiceID": "web-1", "TTL": "1h", "Status": "passing"}`)
		hash := b.Request("GET", "/v1/agent/service/web-1", "").Header.Get("X-Consul-Contenthash")
		changed := make(chan Response)
		go func() { changed <- b.Request("GET", "/v1/agent/service/web-1?wait=20s&hash="+hash, "") }()
		c.Sleep(time.Second)
		const tagged = `{"ID": "web-1", "Name": "web", "Address": "10.9.0.1", "Tags": ["v2"], "Check": {"TTL": "1h"}}`
		a.putOK("/v1/agent/service/register", tagged)
		if r := <-changed; !strings.Contains(r.Body, "v2") {
			t.Errorf("the blocking query returned %s", r.Body)
		}
		if checks := c.checksOf("web"); !c.allChecks("web", catalog.Passing, 2) || len(checks[0].ServiceTags) != 1 {
			t.Errorf("after registering again: %+v", checks)
		}

		a.putOK("/v1/agent/service/maintenance/web-1?enable=true&reason=deploy", "")
		b.putOK("/v1/agent/service/register?replace-existing-checks", tagged)
		b.expectResponse("GET /v1/agent/health/service/id/web-1", "", http.StatusServiceUnavailable, "deploy")
		b.putOK("/v1/agent/service/maintenance/web-1?enable=false", "")
		a.expectResponse("PUT /v1/agent/check/pass/extra", "", 404, "Unknown check ID")
		a.putOK("/v1/agent/check/deregister/service:web-1", "")
		b.putOK("/v1/agent/service/deregister/web-1", "")
		a.expectResponse("GET /v1/agent/service/web-1", "", 404, "unknown service ID")
		a.expectResponse("PUT /v1/agent/service/deregister/web-1", "", 404, "Unknown service ID")
		a.expectResponse("PUT /v1/agent/service/maintenance/web-1?enable=true", "", 404, "")
		a.expectResponse("GET /v1/operator/server-checks", "", 200, `"Heartbeats":0`)
	})
}

func TestClusterRegistrationRefusals(t *testing.T) {
	t.Parallel()
	Run(t, 1, 0, clusterRegistrationConfig+`service { name = "file" check { id = "file" name = "file" ttl = "1h" } }`, func(c *Cluster) {
		n := c.Leader()
		n.putOK("/v1/agent/service/register", webInstance(`"TTL": "1h", "Status": "passing"`))
		const other = `{"Name": "other", "Address": "10.9.0.2", `
		for _, bad := range []struct {
			body   string
			status int
			text   string
		}{
			{`{"Name": "other"}`, 400, "Missing service address"},
			{other + `"ID": "WEB-1"}`, 409, "by another service"},
			{`{"ID": "web-1", "Name": "web", "Address": "10.9.0.2"}`, 409, "at address 10.9.0.1"},
			{other + `"ID": "file"}`, 409, "configuration file"},
			{other + `"Check": {"CheckID": "service:web-1", "TTL": "1s"}}`, 409, "by another instance"},
			{other + `"Check": {"CheckID": "file", "TTL": "1s"}}`, 409, "with agent s1"},
			{other + `"Check": {"CheckID": "serfhealth", "TTL": "1s"}}`, 400, "reserved"},
			{other + `"Check": {"Args": ["true"], "Interval": "1s"}}`, 400, "needs an agent"},
			{other + `"Check": {"AliasService": "web-1"}}`, 400, "needs an agent"},
			{other + `"Check": {"TCP": "192.0.2.7:80", "Interval": "1s"}}`, 400, "enable external_checks"},
			{other + `"Connect": {"SidecarService": {}}}`, 400, "sidecar"},
			{other + `"Kind": "mesh-gateway", "Port": 1}`, 400, "needs its own agent"},
		} {
			n.expectResponse("PUT /v1/agent/service/register", bad.body, bad.status, bad.text)
		}
		n.expectResponse("GET /v1/catalog/services", "", 200, `{"consul":[],"file":[],"web":[]}`)
		n.putOK("/v1/agent/check/pass/file", "")
		n.expectResponse("GET /v1/health/checks/file", "", 200, `"Node":"s1","CheckID":"file","Name":"file","Status":"passing"`)
	})
}

func TestLocalServiceMovesToTheCluster(t *testing.T) {
	t.Parallel()
	Run(t, 1, 0, "", func(c *Cluster) {
		n := c.Leader()
		n.putOK("/v1/agent/service/register", webInstance(`"TTL": "1h"`))
		n.Shutdown()
		n.Settings = clusterRegistrationConfig
		n.Start()
		c.Leader().putOK("/v1/agent/check/pass/service:web-1", "")
		n.putOK("/v1/agent/service/maintenance/web-1?enable=true&reason=deploy", "")
		n.putOK("/v1/agent/service/register", webInstance(`"TTL": "1h"`))
		c.Eventually("only the cluster has the instance, still drained", func() bool {
			checks := c.checksOf("web")
			return len(checks) == 2 && checks[0].Notes == "deploy" && checks[0].Node == "_cluster" && checks[1].Node == "_cluster"
		})
	})
}

func TestServiceOfDrainedNodeMovesOnlyAfterTheDrain(t *testing.T) {
	t.Parallel()
	Run(t, 1, 0, "", func(c *Cluster) {
		n, instance := c.Leader(), webInstance(`"TTL": "1h", "Status": "passing"`)
		n.putOK("/v1/agent/service/register", instance)
		n.putOK("/v1/agent/maintenance?enable=true", "")
		n.Shutdown()
		n.Settings = clusterRegistrationConfig
		n.Start()
		c.Leader().putOK("/v1/agent/service/register", instance)
		n.putOK("/v1/agent/check/pass/service:web-1", "")
		c.Sleep(5 * time.Second)
		if passing := n.Get("/v1/health/service/web?passing"); strings.Contains(passing, "web-1") {
			t.Errorf("the drained instance is passing: %s", passing)
		}
		n.putOK("/v1/agent/maintenance?enable=false", "")
		n.putOK("/v1/agent/service/register", instance)
		n.expectResponse("GET /v1/health/service/web?passing", "", 200, "_cluster")
	})
}

func TestClusterRegistrationNeedsOnlyTheServiceToken(t *testing.T) {
	t.Parallel()
	acls := fmt.Sprintf(`acl { enabled = true default_policy = "deny" tokens { initial_management = %[1]q agent = %[1]q default = %[1]q } }`, managementToken)
	Run(t, 1, 1, clusterRegistrationConfig+acls, func(c *Cluster) {
		n := c.Node("c1")
		own, foreign := "?token="+c.tokenWith(`service "web" { policy = "write" }`), "?token="+c.tokenWith(`service "api" { policy = "write" }`)
		requests := []string{"PUT /v1/agent/service/register", "PUT /v1/agent/check/pass/service:web-1", "GET /v1/agent/service/web-1",
			"GET /v1/agent/health/service/id/web-1", "GET /v1/agent/health/service/name/web"}
		for _, request := range requests {
			n.expectResponse(request+own, webInstance(`"TTL": "1h"`), 200, "")
		}
		for _, request := range append(requests, "PUT /v1/agent/service/deregister/web-1", "PUT /v1/agent/check/deregister/service:web-1") {
			n.expectResponse(request+foreign, webInstance(`"TTL": "1h"`), 403, "Permission denied")
		}
		n.expectResponse("PUT /v1/agent/service/maintenance/web-1"+foreign+"&enable=true", "", 403, "Permission denied")
		n.expectResponse("PUT /v1/agent/service/maintenance/web-1"+own+"&enable=true", "", 200, "")
		for _, path := range []string{"/v1/agent/services", "/v1/agent/checks"} {
			n.expectResponse("GET "+path+own, "", 200, "web-1")
			if r := n.Request("GET", path+foreign, ""); strings.Contains(r.Body, "web") || r.Header.Get("X-Consul-Results-Filtered-By-Acls") == "" {
				t.Errorf("%s with another service's token: %s %v", path, r.Body, r.Header)
			}
		}
		n.expectResponse("PUT /v1/agent/service/deregister/web-1"+own, "", 200, "")
	})
}

func TestHeartbeatsWriteOnlyChanges(t *testing.T) {
	t.Parallel()
	Run(t, 1, 0, clusterRegistrationConfig+`check_update_interval = "1m" `+shortDeregisterMin, func(c *Cluster) {
		n := c.Leader()
		n.putOK("/v1/agent/service/register", webInstance(`"TTL": "10s", "DeregisterCriticalServiceAfter": "30s"`))
		n.putOK("/v1/agent/check/pass/service:web-1?note=first", "")
		applied := func() string {
			return decodeJSON[struct{ Stats map[string]map[string]string }](c, n.Get("/v1/agent/self")).Stats["raft"]["last_log_index"]
		}
		before := applied()
		for i := range 100 {
			n.putOK(fmt.Sprint("/v1/agent/check/pass/service:web-1?note=beat-", i/2), "")
		}
		if after := applied(); after != before || before == "" {
			t.Errorf("heartbeats moved the Raft index from %q to %q", before, after)
		}
		n.expectResponse("GET /v1/agent/checks", "", 200, "beat-49")
		for range 8 {
			c.Sleep(9 * time.Second)
			n.putOK("/v1/agent/check/pass/service:web-1?note=last", "")
		}
		n.expectResponse("GET /v1/health/checks/web", "", 200, `"Status":"passing","Notes":"","Output":"last"`)

		c.Sleep(9 * time.Second)
		n.expectResponse("GET /v1/health/checks/web", "", 200, "passing")
		c.Sleep(2 * time.Second)
		n.expectResponse("GET /v1/health/checks/web", "", 200, "TTL expired (last output before timeout follows): last")
		c.Sleep(28 * time.Second)
		n.expectResponse("GET /v1/health/checks/web", "", 200, "critical")
		c.Sleep(2 * time.Second)
		n.expectResponse("PUT /v1/agent/check/pass/service:web-1", "", 404, "")
	})
}

func TestHeartbeatDuringExpiryWins(t *testing.T) {
	t.Parallel()
	Run(t, 1, 0, clusterRegistrationConfig, func(c *Cluster) {
		n := c.Leader()
		c.Sleep(time.Second)
		n.putOK("/v1/agent/service/register", webInstance(`"TTL": "10s", "Status": "passing"`))
		c.Sleep(time.Second)
		n.putOK("/v1/agent/check/pass/service:web-1", "")
		c.Sleep(9900 * time.Millisecond)
		n.Disk.SetDelay(time.Second)
		c.Sleep(600 * time.Millisecond) // the expiry is now being written
		n.putOK("/v1/agent/check/pass/service:web-1", "")
		n.Disk.SetDelay(0)
		c.Sleep(3 * time.Second)
		n.expectResponse("GET /v1/health/checks/web", "", 200, `"Status":"passing"`)
	})
}

func TestOutageDoesNotExpireClusterRegistrations(t *testing.T) {
	t.Parallel()
	Run(t, 3, 1, clusterRegistrationConfig+shortDeregisterMin, func(c *Cluster) {
		n, servers := c.Node("c1"), []*Node{c.Node("s1"), c.Node("s2"), c.Node("s3")}
		n.putOK("/v1/agent/service/register", webInstance(`"TTL": "5s", "Status": "passing", "DeregisterCriticalServiceAfter": "1s"`))
		index := c.checksOf("web")[0].ModifyIndex
		for i, outage := range []struct{ begin, end func(*Node) }{{c.Cut, func(*Node) { c.Heal() }}, {(*Node).Kill, (*Node).Start}} {
			for _, s := range servers {
				outage.begin(s)
			}
			c.Sleep(time.Minute)
			if r := n.Request("GET", "/v1/agent/services", ""); r.Status != 500 {
				t.Errorf("a list during the outage: %d %s", r.Status, r.Body)
			}
			for _, s := range servers {
				outage.end(s)
			}
			leader := c.Leader()
			c.Sleep(8 * time.Second) // longer than the TTL, but within the grace period
			leader.putOK("/v1/agent/check/pass/service:web-1", "")
			if checks := c.checksOf("web"); len(checks) != 1 || checks[0].ModifyIndex != index {
				t.Fatalf("after outage %d: %+v", i, checks)
			}
		}
		c.Eventually("an instance without heartbeats is deregistered", func() bool { return len(c.checksOf("web")) == 0 })
	})
}

func TestRestoredTTLChecksExpire(t *testing.T) {
	t.Parallel()
	Run(t, 1, 0, clusterRegistrationConfig, func(c *Cluster) {
		n := c.Leader()
		n.putOK("/v1/agent/service/register", webInstance(`"TTL": "10s", "Status": "passing"`))
		c.Sleep(time.Second)
		n.putOK("/v1/snapshot", n.Get("/v1/snapshot"))
		c.Sleep(12 * time.Second)
		n.expectResponse("GET /v1/health/checks/web", "", 200, "passing")
		c.Sleep(14 * time.Second)
		n.expectResponse("GET /v1/health/checks/web", "", 200, "TTL expired")
	})
}

func TestServersRunNetworkChecksOfClusterRegistrations(t *testing.T) {
	t.Parallel()
	Run(t, 1, 1, clusterRegistrationConfig+externalConfig, func(c *Cluster) {
		target := c.startCheckTarget()
		defer target.Close()
		n := c.Node("c1")
		n.putOK("/v1/agent/service/register", webInstance(`"HTTP": "http://`+targetAddress+`", "Header": {"Authorization": ["secret"]}, "Interval": "1s"`))
		c.Eventually("the check passes", func() bool { return c.allChecks("web", catalog.Passing, 1) })
		if body := n.Get("/v1/health/service/web"); strings.Contains(body, "secret") {
			t.Errorf("the catalog shows the definition: %s", body)
		}
		n.expectResponse("PUT /v1/agent/check/pass/service:web-1", "", 500, "does not have associated TTL")
		target.setStatus(500)
		c.Eventually("the check fails", func() bool { return c.allChecks("web", catalog.Critical, 1) })
	})
}

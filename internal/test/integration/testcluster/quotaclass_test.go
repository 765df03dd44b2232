package testcluster

import (
	"fmt"
	"net/http"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/miekg/dns"
)

// contain gives a token a quota, and uses it up at every server.
func (c *Cluster) contain(secret, accessor string) {
	c.Leader().putOK("/v1/operator/quota/q?token=root", fmt.Sprintf(`{"AccessorID": %q, "MaxWriteRate": 0.0001, "MaxReadRate": 0.0001}`, accessor))
	c.Sleep(time.Second)
	for _, n := range c.Running() {
		n.Request("PUT", "/v1/kv/flood?token="+secret, "")
		n.Request("GET", "/v1/kv/flood?token="+secret, "")
	}
}

func TestQuotaDoesNotKeepAFailedInstanceInService(t *testing.T) {
	t.Parallel()
	Run(t, 1, 1, quotaACLs, func(c *Cluster) {
		client := c.Node("c1")
		tenant, accessor := client.newQuotaToken(1)
		put := func(path, body string) { client.putOK(path+"?token="+tenant, body) }
		definition := func(name string, port int, status string) string {
			return fmt.Sprintf(`{"Name": %q, "Port": %d, "Check": {"TTL": "1h", "Status": %q}}`, name, port, status)
		}
		for _, name := range []string{"failed", "changed", "removed"} {
			put("/v1/agent/service/register", definition(name, 80, "passing"))
		}
		put("/v1/agent/service/register", definition("recovered", 80, "critical"))
		c.contain(tenant, accessor)

		put("/v1/agent/check/pass/service:recovered", "")
		put("/v1/agent/service/register", definition("changed", 81, "passing"))
		c.Sleep(40 * time.Second) // the agent backs off
		put("/v1/agent/check/fail/service:failed", "")
		put("/v1/agent/check/fail/service:changed", "")
		put("/v1/agent/service/deregister/removed", "")
		c.Sleep(100 * time.Millisecond)
		for _, name := range []string{"failed", "changed", "removed", "recovered"} {
			if got := client.Get("/v1/health/service/" + name + "?passing&token=root"); strings.Contains(got, "Service") {
				t.Errorf("%s is in service", name)
			}
		}
	})
}

func TestQuotaDoesNotDeposeALockHolder(t *testing.T) {
	t.Parallel()
	Run(t, 3, 1, quotaACLs, func(c *Cluster) {
		client := c.Node("c1")
		tenant, accessor := client.newQuotaToken(1)
		id := decodeJSON[struct{ ID string }](c, client.Request("PUT", "/v1/session/create", `{"TTL": "1h"}`).Body).ID
		client.putOK("/v1/kv/lock?acquire="+id, "me")
		client.putOK("/v1/kv/semaphore/"+id+"?acquire="+id, "")
		client.Put("semaphore/.lock", "holders")
		c.contain(tenant, accessor)
		for _, step := range []struct {
			request, body string
			status        int
		}{
			{"GET /v1/kv/lock?consistent", "", 200},
			{"GET /v1/kv/lock?index=1", "", 200},
			{"GET /v1/kv/semaphore?recurse&consistent", "", 200},
			{"GET /v1/kv/semaphore/.lock?consistent", "", 200},
			{"GET /v1/session/info/" + id + "?", "", 200},
			{"PUT /v1/session/renew/" + id + "?", "", 200},
			{"PUT /v1/kv/lock?acquire=" + id, "me", 200},
			{"PUT /v1/kv/lock?acquire=" + id, "another value", 429},
			{"PUT /v1/kv/other?acquire=" + id, "", 429},
			{"PUT /v1/kv/lock?release=" + id, "", 200},
			{"PUT /v1/kv/lock?release=" + id, "", 429},
			{"GET /v1/kv/lock?", "", 429},
			{"DELETE /v1/kv/semaphore/" + id + "?", "", 200},
			{"PUT /v1/session/destroy/" + id + "?", "", 200},
		} {
			client.expectResponse(step.request+"&token="+tenant, step.body, step.status, "")
		}
	})
}

func TestQuotaDoesNotStopHeartbeats(t *testing.T) {
	t.Parallel()
	Run(t, 1, 0, clusterRegistrationConfig+"\n"+quotaACLs, func(c *Cluster) {
		server := c.Leader()
		tenant, accessor := server.newQuotaToken(1)
		server.putOK("/v1/agent/service/register", `{"Name": "web", "Address": "192.0.2.1", "Check": {"TTL": "10s", "Status": "passing"}}`)
		c.contain(tenant, accessor)
		for range 10 {
			c.Sleep(3 * time.Second)
			server.putOK("/v1/agent/check/pass/service:web?token="+tenant, "")
		}
		server.putOK("/v1/agent/check/fail/service:web?token="+tenant, "")
		server.expectResponse("PUT /v1/agent/check/pass/service:web?token="+tenant, "", 429, "")
		server.putOK("/v1/agent/service/deregister/web?token="+tenant, "")
	})
}

func TestDefaultQuotaSparesOperatorsAndAgents(t *testing.T) {
	t.Parallel()
	Run(t, 1, 1, quotaACLs, func(c *Cluster) {
		client := c.Node("c1")
		c.contain("root", "*")
		for _, request := range []string{"GET /v1/operator/raft/configuration?", "GET /v1/operator/autopilot/state?",
			"GET /v1/operator/autopilot/configuration?", "GET /v1/operator/quota?", "GET /v1/acl/tokens?",
			"DELETE /v1/kv/absent/?recurse", "GET /v1/snapshot?", "GET /v1/catalog/node/c1?consistent&diagnosis",
			"GET /v1/kv-history/settings?", "GET /v1/kv-history/plan/absent/?to=1"} {
			if r := client.Request(strings.Fields(request)[0], strings.Fields(request)[1]+"&token=root", ""); r.Status == http.StatusTooManyRequests {
				t.Errorf("%s: %s", request, r.Body)
			}
		}
		client.expectResponse("GET /v1/catalog/nodes?token=root", "", 429, "")
		before := client.quotaStatus("q").Exceeded
		c.Sleep(3 * time.Minute) // anti-entropy and coordinate updates use the same token
		if n := client.quotaStatus("q").Exceeded - before; n != 0 {
			t.Errorf("%d requests of the agents were refused", n)
		}
	})
}

func TestOnlyAnOperatorsDiagnosisWorksAboveTheQuota(t *testing.T) {
	t.Parallel()
	Run(t, 1, 1, aclDenyConfig, func(c *Cluster) {
		tenant := decodeJSON[struct{ SecretID string }](c, c.Leader().Request("PUT", "/v1/acl/token", "{}").Body).SecretID
		c.Leader().putOK("/v1/operator/quota/q", `{"MaxWriteRate": 0.0001, "MaxReadRate": 0.0001}`)
		c.Leader().Put("a", "")
		c.Leader().Get("/v1/kv/a")
		c.Leader().Get("/v1/kv/a?token=" + tenant)
		for _, n := range c.Running() {
			for _, path := range []string{"/v1/health/service/web?", "/v1/health/state/any?", "/v1/catalog/services?", "/v1/catalog/node/c1?"} {
				n.expectResponse("GET "+path+"diagnosis", "", 200, "")
				n.expectResponse("GET "+path, "", 429, "")
				n.expectResponse("GET "+path+"diagnosis&token="+tenant, "", 429, "")
			}
			n.expectResponse("GET /v1/catalog/services?diagnosis&index=99999&wait=1s", "", 429, "")
			n.expectResponse("PUT /v1/kv/a?diagnosis", "", 429, "")
		}
		start := time.Now()
		for i := range 200 { // all reads share one allowance
			c.Leader().Get([]string{"/v1/catalog/nodes", "/v1/catalog/services"}[i%2] + "?diagnosis")
		}
		if took := time.Since(start); took < 5*time.Second {
			c.Errorf("200 reads took only %v", took)
		}
	})
}

func TestOnlyAQuotaThatNamesItsTokenLimitsDNS(t *testing.T) {
	t.Parallel()
	Run(t, 1, 1, "", func(c *Cluster) {
		lookUp := func(n *Node, service string) int {
			query, _ := new(dns.Msg).SetQuestion(service+".service.consul.", dns.TypeA).Pack()
			var reply dns.Msg
			if err := reply.Unpack(n.ExchangeDNS(c.Context(), query)); err != nil {
				c.Fatal(err)
			}
			return reply.Rcode
		}
		c.contain("", "*")
		for _, n := range c.Running() {
			if code := lookUp(n, "a"); code != dns.RcodeNameError {
				t.Errorf("%s answers %s under a default quota", n.Name, dns.RcodeToString[code])
			}
			n.expectResponse("GET /v1/health/service/a?stale&cached", "", 429, "") // does not share the cached result of DNS
		}
		c.contain("", "00000000-0000-0000-0000-000000000002")
		for _, n := range c.Running() {
			if code := lookUp(n, "b"); code != dns.RcodeServerFailure {
				t.Errorf("%s answers %s under the token's own quota", n.Name, dns.RcodeToString[code])
			}
		}
	})
}

func TestCertificatesCountAsWrites(t *testing.T) {
	t.Parallel()
	Run(t, 1, 0, "connect { enabled = true }", func(c *Cluster) {
		server := c.Leader()
		c.Eventually("the CA signs", func() bool { return server.Request("GET", "/v1/agent/connect/ca/leaf/first", "").OK() })
		server.putOK("/v1/operator/quota/q", `{"MaxWriteRate": 0.01}`)
		server.Get("/v1/agent/connect/ca/leaf/second")
		server.expectResponse("GET /v1/agent/connect/ca/leaf/third", "", 429, "MaxWriteRate")
		server.Get("/v1/connect/ca/configuration")
	})
}

func TestAllowancesDoNotGrowWithChecksAndLocks(t *testing.T) {
	t.Parallel()
	const subjects, seconds = 40, 30
	Run(t, 1, 0, clusterRegistrationConfig+"\n"+quotaACLs, func(c *Cluster) {
		server := c.Leader()
		tenant, accessor := server.newQuotaToken(1)
		id := decodeJSON[struct{ ID string }](c, server.putOK("/v1/session/create", `{"TTL": "10s"}`)).ID
		loops := [][]string{{"/v1/session/renew/" + id + "?"}}
		for n := range subjects {
			server.putOK("/v1/agent/service/register",
				fmt.Sprintf(`{"ID": "w%d", "Name": "web", "Address": "192.0.2.1", "Check": {"TTL": "10s", "Status": "passing"}}`, n))
			lock, expiring := fmt.Sprintf("/v1/kv/l%d?acquire=%s", n, id), fmt.Sprintf("/v1/kv/t%d?ttl=1h&acquire=%s", n, id)
			server.putOK(lock, "")
			server.putOK(expiring, "")
			check := fmt.Sprintf("/service:w%d?", n)
			loops = append(loops, []string{lock}, []string{expiring}, []string{"/v1/agent/check/warn" + check, "/v1/agent/check/pass" + check})
		}
		c.contain(tenant, accessor)
		index := func() int {
			server.Put("index", time.Now().String())
			return decodeJSON[[]struct{ ModifyIndex int }](c, server.Get("/v1/kv/index"))[0].ModifyIndex
		}
		var flood sync.WaitGroup
		defer flood.Wait()
		end := time.Now().Add((seconds + 10) * time.Second)
		for _, paths := range loops {
			flood.Go(func() {
				for n := 0; time.Now().Before(end); n++ {
					server.Request("PUT", paths[n%len(paths)]+"&token="+tenant, "")
					time.Sleep(time.Second)
				}
			})
		}
		c.Sleep(9 * time.Second) // the burst is spent
		before := index()
		c.Sleep(seconds * time.Second)
		if rate := (index() - before) / seconds; rate > 10 {
			t.Errorf("%d writes a second", rate)
		}
		if got := server.Get("/v1/health/checks/web"); strings.Contains(got, "critical") {
			t.Error("a live instance expired")
		}
		server.expectResponse("GET /v1/kv/l0", "", 200, id)
		for n := range subjects {
			server.putOK(fmt.Sprintf("/v1/agent/check/fail/service:w%d?token=%s", n, tenant), "")
		}
	})
}

func TestRefusedRecoveryPreventsDeregistration(t *testing.T) {
	t.Parallel()
	Run(t, 1, 1, clusterRegistrationConfig+"\n"+quotaACLs, func(c *Cluster) {
		client := c.Node("c1")
		tenant, accessor := client.newQuotaToken(1)
		client.putOK("/v1/agent/service/register", webInstance(`"TTL": "10s", "DeregisterCriticalServiceAfter": "1m"`))
		c.contain(tenant, accessor)
		for range 25 {
			client.expectResponse("PUT /v1/agent/check/pass/service:web-1?token="+tenant, "", 429, "")
			c.Sleep(5 * time.Second)
		}
		client.expectResponse("GET /v1/health/checks/web", "", 200, "critical")
	})
}

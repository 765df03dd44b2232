package testcluster

import (
	"fmt"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"lictor/internal/quota"
)

func (n *Node) quotaStatus(name string) quota.Status {
	return decodeJSON[quota.Status](n.cluster, n.Get("/v1/operator/quota/"+name))
}

// countAdmitted sends a request to each node at once, and returns how many succeeded. The others must name the quota "q".
func countAdmitted(c *Cluster, nodes []*Node, times, refusal int, method string, path func(i int) string) int {
	var admitted atomic.Int64
	var wg sync.WaitGroup
	for i := range times {
		wg.Go(func() {
			switch r := nodes[i%len(nodes)].Request(method, path(i), "v"); {
			case r.OK() || r.Status == http.StatusNotFound:
				admitted.Add(1)
			case r.Status != refusal || !strings.Contains(r.Body, `quota "q" exceeded`) || refusal == http.StatusTooManyRequests && r.Header.Get("Retry-After") == "":
				c.Errorf("%s %s: %+v", method, path(i), r)
			}
		})
	}
	wg.Wait()
	return int(admitted.Load())
}

func TestSizeQuotas(t *testing.T) {
	t.Parallel()
	Run(t, 3, 1, "", func(c *Cluster) {
		client := c.Node("c1")
		client.expectResponse("GET /v1/operator/quota", "", 200, "[]")
		client.expectResponse("GET /v1/operator/quota/q", "", 404, "not found")
		client.expectResponse("PUT /v1/operator/quota/q", `{"MaxKey": 1}`, 400, "unknown field")
		client.expectResponse("PUT /v1/operator/quota/q", `{"MaxKeys": -1}`, 400, "MaxKeys")
		client.putOK("/v1/operator/quota/q", `{"KeyPrefix": "a/", "MaxKeys": 10}`)
		if n := countAdmitted(c, c.Running(), 30, 409, "PUT", func(i int) string { return fmt.Sprint("/v1/kv/a/", i) }); n != 10 {
			t.Errorf("%d keys were written", n)
		}
		client.expectResponse("PUT /v1/txn", `[{"KV": {"Verb": "set", "Key": "a/x"}}, {"KV": {"Verb": "set", "Key": "b"}}]`, 409,
			`"OpIndex":0,"What":"quota \"q\" exceeded: MaxKeys is 10, usage is 10`)
		client.expectResponse("GET /v1/kv/b", "", 404, "")
		if s := client.quotaStatus("q"); s.Usage.Keys != 10 || s.Utilization != 1 || s.Exceeded != 21 || s.Mode != quota.Enforce {
			t.Errorf("status %+v", s)
		}
		client.putOK("/v1/operator/quota/q", strings.Replace(client.Get("/v1/operator/quota/q"), quota.Enforce, quota.Report, 1))
		client.Put("a/x", "v")
		if s := client.quotaStatus("q"); s.Usage.Keys != 11 || s.Exceeded != 22 {
			t.Errorf("status in report mode %+v", s)
		}

		client.putOK("/v1/operator/quota/web", `{"ServicePrefix": "web", "MaxInstances": 1}`)
		client.putOK("/v1/agent/service/register", `{"Name": "web", "ID": "w1"}`)
		const second = `{"Name": "web", "ID": "w2", "Check": {"TTL": "1h"}}`
		client.expectResponse("PUT /v1/agent/service/register", second, 409, `quota "web" exceeded: MaxInstances is 1`)
		client.putOK("/v1/agent/service/deregister/w1", "")
		c.Eventually("the refused instance is synced", func() bool { return strings.Contains(client.Get("/v1/health/service/web"), "service:w2") })
		client.expectResponse("PUT /v1/agent/service/register", `{"Name": "web", "ID": "w3"}`, 409, "")
		client.expectResponse("DELETE /v1/operator/quota/web", "", 200, "true")
		client.putOK("/v1/agent/service/register", `{"Name": "web", "ID": "w3"}`)
	})
}

const quotaACLs = `acl { enabled = true default_policy = "allow" tokens { initial_management = "root" agent = "root" } }`

// newQuotaToken creates a token with the secret and accessor ID that the number determines.
func (n *Node) newQuotaToken(number int) (secret, accessor string) {
	secret, accessor = fmt.Sprintf("%08d-0000-4000-8000-000000000001", number), fmt.Sprintf("%08d-0000-4000-8000-000000000002", number)
	n.putOK("/v1/acl/token?token=root", fmt.Sprintf(`{"SecretID": %q, "AccessorID": %q}`, secret, accessor))
	return secret, accessor
}

func TestTokenRateQuotas(t *testing.T) {
	t.Parallel()
	Run(t, 3, 1, quotaACLs, func(c *Cluster) {
		client, follower := c.Node("c1"), c.Follower()
		tenant, accessor := client.newQuotaToken(1)
		other, _ := client.newQuotaToken(2)
		expect := func(nodes []*Node, method, token string, want int) {
			t.Helper()
			if n := countAdmitted(c, nodes, 20, 429, method, func(i int) string { return fmt.Sprint("/v1/kv/", i, "?token=", token) }); n != want {
				t.Errorf("%s at %s: %d requests were admitted, want %d", method, nodes[0].Name, n, want)
			}
		}
		id := decodeJSON[struct{ ID string }](c, client.Request("PUT", "/v1/session/create?token="+tenant, `{"TTL": "1h"}`).Body).ID
		client.putOK("/v1/operator/quota/q", fmt.Sprintf(`{"AccessorID": %q, "MaxWriteRate": 5, "MaxReadRate": 3}`, accessor))
		c.Sleep(time.Second)
		expect(c.Running(), "PUT", tenant, 5)
		expect([]*Node{follower}, "GET", tenant, 3)
		expect([]*Node{client}, "GET", tenant, 3)
		expect(c.Running(), "GET", other, 20)
		for _, request := range []string{"GET /v1/status/leader", "GET /v1/acl/token/self", "GET /v1/agent/self", "PUT /v1/session/renew/" + id,
			"GET /v1/operator/quota", "DELETE /v1/operator/quota/none"} {
			client.expectResponse(request+"?token="+tenant, "", 200, "")
		}
		if s := client.quotaStatus("q"); s.Exceeded != 15+17+17 {
			t.Errorf("status %+v", s)
		}

		// A refused sync does not delay another token's, and is retried.
		expect(c.Running(), "PUT", tenant, 0)
		client.putOK("/v1/agent/service/register?token="+tenant, `{"Name": "limited"}`)
		client.putOK("/v1/agent/service/register?token="+other, `{"Name": "free"}`)
		client.expectResponse("GET /v1/catalog/services", "", 200, `{"consul":[],"free":[]}`)
		c.Eventually("the refused write is retried", func() bool { return strings.Contains(client.Get("/v1/catalog/services"), "limited") })

		follower.Shutdown()
		follower.Start()
		c.WaitStable()
		follower.Get("/v1/kv/0")
		expect([]*Node{follower}, "GET", tenant, 3)
		client.expectResponse("DELETE /v1/acl/token/"+accessor+"?token=root", "", 200, "")
		client.expectResponse("PUT /v1/kv/a?token="+tenant, "", 403, "")
	})
}

func TestBlockingQueryQuota(t *testing.T) {
	t.Parallel()
	Run(t, 1, 1, quotaACLs, func(c *Cluster) {
		server, client := c.Leader(), c.Node("c1")
		tenant, _ := client.newQuotaToken(1)
		other, _ := client.newQuotaToken(2)
		client.putOK("/v1/operator/quota/q", `{"AccessorID": "*", "MaxBlockingQueries": 2}`)
		expect := func(n *Node, token, prefix string, times, want int) {
			t.Helper()
			path := func(i int) string { return fmt.Sprint("/v1/kv/", prefix, i, "?index=99999&wait=2s&token=", token) }
			if got := countAdmitted(c, []*Node{n}, times, 429, "GET", path); got != want {
				t.Errorf("%s: %d blocking queries were admitted, want %d", n.Name, got, want)
			}
		}
		expect(server, tenant, "a", 5, 2)
		expect(client, tenant, "a", 5, 2)
		expect(client, tenant, "b", 1, 1) // the idle streams of finished queries make way
		expect(server, other, "a", 2, 2)  // the same results and permissions

		var open sync.WaitGroup
		open.Go(func() { expect(server, other, "c", 2, 2) })
		c.Sleep(time.Second)
		server.expectResponse("GET /v1/watch?key=a&token="+other, "", 429, `quota "q"`)
		client.expectResponse("GET /v1/health/service/consul?cached&token="+other, "", 200, "consul")
		if s := client.quotaStatus("q"); s.Usage.BlockingQueries != 2 {
			t.Errorf("status %+v", s)
		}
		open.Wait()
	})
}

func TestQuotasApplyAcrossDatacenters(t *testing.T) {
	t.Parallel()
	Federate(t, 2, 1, 1, "", func(f *Federation) {
		client := f.DC(1).Node("dc1-c1")
		client.putOK("/v1/operator/quota/q?dc=dc2", `{"MaxWriteRate": 0.01, "MaxBlockingQueries": 1}`)
		path := func(i int) string { return fmt.Sprint("/v1/kv/", i, "?dc=dc2&index=99999&wait=2s") }
		if n := countAdmitted(f.DC(1), []*Node{client}, 4, 429, "PUT", path); n > 1 {
			t.Errorf("%d writes were admitted", n)
		}
		f.DC(2).Node("dc2-c1").Shutdown() // its own blocking queries would share the anonymous token
		if n := countAdmitted(f.DC(1), []*Node{client}, 4, 429, "GET", path); n != 1 {
			t.Errorf("%d blocking queries were admitted", n)
		}
		client.Put("local", "v")
	})
}

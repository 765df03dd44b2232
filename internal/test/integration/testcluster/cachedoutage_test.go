package testcluster

import (
	"fmt"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"
)

const cachedLookup = "/v1/health/service/consul?cached"

// loseQuorum kills all servers but n, and returns a function that restarts them.
func (c *Cluster) loseQuorum(n *Node) (restore func()) {
	var killed []*Node
	for _, other := range c.Running() {
		if other.Server && other != n {
			other.Kill()
			killed = append(killed, other)
		}
	}
	return func() {
		for _, other := range killed {
			other.Start()
		}
	}
}

// timedRead sends a GET request with a Cache-Control header.
func (n *Node) timedRead(path, cacheControl string) (Response, time.Duration) {
	r, w, start := httptest.NewRequestWithContext(n.cluster.Context(), "GET", path, nil), httptest.NewRecorder(), time.Now()
	r.Header.Set("Cache-Control", cacheControl)
	n.Handler().ServeHTTP(w, r)
	return Response{w.Code, w.Header(), w.Body.String()}, time.Since(start)
}

func TestCachedReadOnServerWithoutQuorum(t *testing.T) {
	t.Parallel()
	Run(t, 3, 0, "", func(c *Cluster) {
		n := c.Leader()
		n.expectResponse("POST /v1/query", `{"Name": "q", "Service": {"Service": "consul"}}`, 200, "")
		defer c.loseQuorum(n)()
		for _, pause := range []time.Duration{10 * time.Second, 5 * time.Minute} {
			c.Sleep(pause)
			for _, path := range []string{
				cachedLookup, "/v1/query/q/execute?cached", "/v1/agent/connect/ca/roots", "/v1/connect/intentions/match?by=source&name=a&cached",
			} {
				a, took := n.timedRead(path, "")
				if !a.OK() || took > time.Second || a.Header.Get("X-Cache") != "HIT" || a.Header.Get("Age") == "0" || a.Header.Get("X-Consul-KnownLeader") != "false" {
					t.Errorf("%s: %d %.200s after %s, %v", path, a.Status, a.Body, took, a.Header)
				}
			}
		}
		index := n.Request("GET", cachedLookup, "").Header.Get("X-Consul-Index")
		if a, took := n.timedRead(cachedLookup+"&wait=20s&index="+index, ""); !a.OK() || took < 20*time.Second {
			t.Errorf("blocking query: %d %.200s after %s", a.Status, a.Body, took)
		}
		if a, _ := n.timedRead(cachedLookup, "max-age=0"); a.OK() {
			t.Error("max-age=0 got the last result")
		}
		n.expectResponse("GET "+cachedLookup+"&max_stale=5s", "", 500, "")
		n.Kill()
		n.Start()
		n.expectResponse("GET "+cachedLookup, "", 500, "")
	})
}

// A server that is cut off accepts a token for a cached read no longer than a client agent that is cut off.
func TestCachedReadOnCutOffServerFollowsDownPolicy(t *testing.T) {
	t.Parallel()
	for _, policy := range []string{"extend-cache", "deny"} {
		t.Run(policy, func(t *testing.T) {
			Run(t, 3, 1, strings.Replace(aclDenyConfig, "enabled = true", `enabled = true down_policy = "`+policy+`"`, 1), func(c *Cluster) {
				leader, server, client := c.Leader(), c.Follower(), c.Node("c1")
				c.Eventually("ACLs are initialized", func() bool { return leader.Request("GET", "/v1/acl/tokens", "").OK() })
				tokens := map[string]map[string]any{}
				for name, body := range map[string]string{"deleted": `{}`, "deleted before": `{}`, "unused": `{}`, "expired": `{"ExpirationTTL": "1m"}`} {
					tokens[name] = leader.mustPut("/v1/acl/token", body)
				}
				accepts := func(n *Node, name string) bool {
					return n.Request("GET", cachedLookup+"&token="+tokens[name]["SecretID"].(string), "").OK()
				}
				remove := func(name string) {
					leader.expectResponse("DELETE /v1/acl/token/"+tokens[name]["AccessorID"].(string), "", http.StatusOK, "")
				}
				for _, name := range []string{"deleted", "deleted before", "expired"} {
					if !accepts(server, name) || !accepts(client, name) {
						t.Fatalf("token %q is refused before the outage", name)
					}
				}
				remove("deleted before")
				c.Sleep(time.Second)
				c.Cut(server)
				c.Cut(client)
				c.Sleep(time.Second)
				remove("deleted")
				remove("unused")
				c.Sleep(70 * time.Second)
				for name := range tokens {
					got, want := accepts(server, name), name == "deleted" && policy != "deny"
					if onClient := accepts(client, name); got != want || (got && !onClient) {
						t.Errorf("token %q: accepted by the server: %t, by the client agent: %t", name, got, onClient)
					}
				}
				c.Heal()
				c.Sleep(30 * time.Second)
				if accepts(server, "deleted") {
					t.Error("the deleted token is accepted after the partition")
				}
				c.WaitStable()
			})
		})
	}
}

func TestStaleIfErrorFallsBackAfterTwoSeconds(t *testing.T) {
	t.Parallel()
	const header = "max-age=0, stale-if-error=600"
	Run(t, 3, 1, "", func(c *Cluster) {
		server, client := c.Follower(), c.Node("c1")
		expect := func(situation string, n *Node, hit string) {
			t.Helper()
			if a, took := n.timedRead(cachedLookup, header); !a.OK() || took > 3*time.Second || a.Header.Get("X-Cache") != hit {
				t.Errorf("%s at %s: %d %.200s after %s, %v", situation, n.Name, a.Status, a.Body, took, a.Header)
			}
		}
		for _, n := range []*Node{server, client} {
			expect("healthy", n, "MISS")
			c.Cut(n)
			expect("silent servers", n, "HIT")
			c.Heal()
			c.Sleep(time.Minute)
			c.WaitStable()
			expect("healed", n, "MISS")
		}
		defer c.loseQuorum(server)()
		c.Sleep(10 * time.Second)
		expect("no quorum", server, "HIT")
		expect("no quorum", client, "HIT")
	})
}

// The probe for an outage waits behind the large response, as it does in the buffers of a real connection.
func TestStaleIfErrorWaitsForASlowLink(t *testing.T) {
	t.Parallel()
	const path, header = "/v1/health/service/web?cached", "max-age=0, stale-if-error=600"
	Run(t, 1, 1, "", func(c *Cluster) {
		server, client := c.Leader(), c.Node("c1")
		client.timedRead(path, header)
		random, tag := rand.NewChaCha8([32]byte{}), make([]byte, 20<<10)
		for i := range 30 {
			_, _ = random.Read(tag) // so that the response cannot be compressed
			server.putOK("/v1/catalog/register", fmt.Sprintf(`{"Node": "n%d", "Address": "10.9.0.1", "Service": {"Service": "web", "Tags": ["%x"]}}`, i, tag))
		}
		c.Net.Throttle(server.Addr, 64<<10)
		defer c.Net.Throttle(server.Addr, 0)
		if a, took := client.timedRead(path, header); !strings.Contains(a.Body, `"n29"`) || took < 4*time.Second {
			t.Errorf("want the fresh result after a slow transfer, got %d %.200s after %s", a.Status, a.Body, took)
		}
	})
}

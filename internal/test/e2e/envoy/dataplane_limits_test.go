//go:build e2e && linux

package envoy

import (
	"crypto/rand"
	"fmt"
	"net/http"
	"sync"
	"testing"

	"github.com/miekg/dns"

	"lictor/internal/test/kit/proccluster"
)

const limitedRate = 3 // reads per second

// A limit restricts the reads of a pod at its server. It returns a function that sends one read, and reports whether that was refused.
type limit func(c *podCluster, server *proccluster.Agent, p *pod, t token) (refused func() bool)

func TestDataplaneLimitsMoveNoPod(t *testing.T) {
	forEach(t, map[string]limit{"rate_limit": limitServer, "quota": limitToken}, checkLimit)
}

// limitServer reads over HTTP, because limits.request_limits does not apply to DNS.
func limitServer(c *podCluster, server *proccluster.Agent, _ *pod, _ token) func() bool {
	server.Set(object{"limits": object{"request_limits": object{"mode": "enforcing", "read_rate": limitedRate}}})
	must(c.t, server.WriteConfig())
	must(c.t, server.Call("PUT", "/v1/agent/reload", nil, nil))
	return func() bool {
		response, _ := server.Do(c.t.Context(), "GET", "/v1/catalog/services?stale", "")
		return response.Status == http.StatusTooManyRequests
	}
}

// limitToken reads over DNS. Each name is new, so that no cache answers it.
func limitToken(c *podCluster, server *proccluster.Agent, p *pod, t token) func() bool {
	_, err := server.CLI("quota", "set", "-accessor-id="+t.AccessorID, fmt.Sprint("-max-read-rate=", limitedRate), "web").Run()
	must(c.t, err)
	return func() bool {
		return c.lookup(p, "udp", rand.Text()+".service.consul.", dns.TypeA).Rcode == dns.RcodeRefused
	}
}

func checkLimit(t *testing.T, restrict limit) {
	c := startPodCluster(t, nil)
	leader, server, webToken := c.Leader(), c.Follower(), c.newToken("web")
	api, web := c.launch(c.register("api", server).withToken(c.newToken("api"))), c.register("web", server).withToken(webToken)
	earlier := *web
	c.connect(&earlier)
	c.awaitAllServers(api, &earlier)
	refused := restrict(c, server, &earlier, webToken)
	exhaust := func() { proccluster.Eventually(t, "a read is refused", proccluster.True(refused)) }

	exhaust()
	var calls sync.WaitGroup
	for range 2 * limitedRate {
		calls.Go(func() {
			if _, err := earlier.Bootstrap(); err != nil {
				t.Errorf("a bootstrap call above the limit: %v", err)
			}
		})
	}
	calls.Wait()

	exhaust()
	c.launch(web)
	awaitAllowed(t, web.dial, httpRequests())
	c.denialArrives(leader, web)
	eventually(t, "DNS works below the limit", proccluster.Every(10*pause, func() error { return c.resolvesAPI(web) }))
	c.requireUnmoved(api, web, &earlier)
}

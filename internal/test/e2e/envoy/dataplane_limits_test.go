//go:build e2e && linux

package envoy

import (
	"crypto/rand"
	"fmt"
	"sync"
	"testing"

	"github.com/miekg/dns"

	"lictor/internal/test/kit/proccluster"
)

const limitedRate = 3 // reads per second

// A limit restricts the reads of a pod at its server.
type limit func(c *podCluster, server *proccluster.Agent, t token)

func TestDataplaneLimitsMoveNoPod(t *testing.T) {
	forEach(t, map[string]limit{"rate_limit": limitServer, "quota": limitToken}, checkLimit)
}

func limitServer(c *podCluster, server *proccluster.Agent, _ token) {
	server.Set(object{"limits": object{"request_limits": object{"mode": "enforcing", "read_rate": limitedRate}}})
	must(c.t, server.WriteConfig())
	must(c.t, server.Call("PUT", "/v1/agent/reload", nil, nil))
}

func limitToken(c *podCluster, server *proccluster.Agent, t token) {
	_, err := server.CLI("quota", "set", "-accessor-id="+t.AccessorID, fmt.Sprint("-max-read-rate=", limitedRate), "web").Run()
	must(c.t, err)
}

func checkLimit(t *testing.T, restrict limit) {
	c := startPodCluster(t, nil)
	leader, server, webToken := c.Leader(), c.Follower(), c.newToken("web")
	api, web := c.launch(c.register("api", server).withToken(c.newToken("api"))), c.register("web", server).withToken(webToken)
	earlier := *web
	c.connect(&earlier)
	c.awaitAllServers(api, &earlier)
	restrict(c, server, webToken)
	refused := func() bool { // each name is new, so that no cache answers it
		return c.lookup(&earlier, "udp", rand.Text()+".service.consul.", dns.TypeA).Rcode == dns.RcodeRefused
	}
	exhaust := func() { proccluster.Eventually(t, "a DNS query is refused", proccluster.True(refused)) }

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

package testcluster

import (
	"net/http"
	"testing"
	"time"

	"github.com/miekg/dns"
)

// resolves reports whether an agent's DNS has an address for a name.
func resolves(n *Node, name string) bool {
	n.cluster.Helper()
	query, err := new(dns.Msg).SetQuestion(name, dns.TypeA).Pack()
	if err != nil {
		n.cluster.Fatal(err)
	}
	var reply dns.Msg
	if err := reply.Unpack(n.ExchangeDNS(n.cluster.Context(), query)); err != nil || reply.Rcode == dns.RcodeServerFailure {
		n.cluster.Errorf("%s responds with %s, %v", n.Name, dns.RcodeToString[reply.Rcode], err)
	}
	return len(reply.Answer) > 0
}

func TestStalledServerForwardsReads(t *testing.T) {
	t.Parallel()
	for name, fault := range map[string]struct {
		leader bool
		set    func(*Disk)
	}{"hung follower": {false, diskFaults["hung"]}, "full follower": {false, diskFaults["full"]}, "hung leader": {true, diskFaults["hung"]}} {
		t.Run(name, func(t *testing.T) {
			Run(t, 3, 3, "", func(c *Cluster) {
				defer c.repairDisks()
				stalled, writer := c.Follower(), c.Leader()
				if fault.leader {
					stalled, writer = writer, stalled
				}
				requireWeb := func(want bool) {
					c.Helper()
					for _, n := range c.Running() {
						first, cached := resolves(n, "web.service.consul."), resolves(n, "web.service.consul.")
						if first != want || cached != want {
							c.Errorf("DNS at %s: want an address: %t", n.Name, want)
						}
					}
				}
				writer.Put("key", "old")
				writer.Request("PUT", "/v1/catalog/register", `{"Node": "web", "Address": "192.0.2.1", "Service": {"Service": "web"}}`)
				c.Sleep(time.Second)
				requireWeb(true)

				fault.set(&stalled.Disk)
				writer.Request("PUT", "/v1/kv/other", "")
				c.Sleep(time.Second)
				writer.Put("key", "new")
				writer.Request("PUT", "/v1/catalog/deregister", `{"Node": "web"}`)
				start := time.Now()
				if r := stalled.Request("GET", "/v1/kv/key?raw", ""); (r.OK() && r.Body != "new") || time.Since(start) > detectStall {
					c.Errorf("read before the stall is detected: %d %s after %s", r.Status, r.Body, time.Since(start))
				}
				c.Sleep(2 * time.Second)
				for _, mode := range []string{"", "consistent", "stale", "max_stale=1s", "index=1", "stale&index=1"} {
					stalled.requireResponse(time.Second, "GET /v1/kv/key?raw&"+mode, http.StatusOK, "new")
				}
				requireWeb(false)
			})
		})
	}
}

func TestCutOffStalledServerFailsReadsAtOnce(t *testing.T) {
	t.Parallel()
	Run(t, 3, 0, "", func(c *Cluster) {
		defer c.repairDisks()
		defer c.Heal()
		stalled, leader := c.Follower(), c.Leader()
		leader.Put("key", "old")
		c.Sleep(time.Second)
		stalled.Disk.SetDelay(hang)
		leader.Put("key", "new")
		c.Sleep(detectStall)
		stalled.requireResponse(time.Second, "GET /v1/kv/key?raw&stale", http.StatusOK, "new")
		c.Cut(stalled)
		c.Sleep(detectStall)
		stalled.requireResponse(3*time.Second, "GET /v1/kv/key", http.StatusInternalServerError, "stalled")
		stalled.requireResponse(time.Second, "GET /v1/kv/key?raw&stale", http.StatusOK, "new") // not the older local value
	})
}

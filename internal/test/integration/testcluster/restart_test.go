package testcluster

import (
	"fmt"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"
)

// A graceful leader shutdown completes the accepted writes, so no write fails or stalls.
func TestStoppedLeadersLoseNoWrites(t *testing.T) {
	t.Parallel()
	Run(t, 3, 1, "", func(c *Cluster) {
		c.Net.Latency(5 * time.Millisecond)
		client := c.Node("c1")
		var writers sync.WaitGroup
		var stop atomic.Bool
		for i := range 4 {
			writers.Go(func() {
				for !stop.Load() {
					start := time.Now()
					if a := client.Request("PUT", fmt.Sprintf("/v1/kv/by/%d", i), "v"); !a.OK() {
						t.Errorf("%d %s", a.Status, a.Body)
					}
					if took := time.Since(start); took > 300*time.Millisecond {
						t.Errorf("a write took %s", took)
					}
				}
			})
		}
		for range 3 {
			c.Sleep(time.Second)
			old := c.Leader()
			old.Shutdown()
			old.Start()
			c.WaitStable()
		}
		stop.Store(true)
		writers.Wait()
	})
}

// Restarted servers may lack tokens until they have a leader, so they report "No cluster leader" instead of "ACL not found".
// Secondary datacenters apply their down policy.
func TestRestartedServersDoNotDenyFromStaleState(t *testing.T) {
	t.Parallel()
	Federate(t, 2, 3, 1, replicationConfig(false, ""), func(f *Federation) {
		primary, secondary := f.DC(1), f.DC(2)
		_, secret := primary.Leader().newToken("writers", false)
		_, uncached := primary.Leader().newToken("others", false)
		for _, n := range secondary.Running() {
			if got := n.readStatus(secret); got != granted {
				t.Fatalf("at %s: %d", n.Name, got)
			}
		}
		servers := primary.servers()
		for _, n := range servers {
			n.Crash()
		}
		for i, n := range servers { // they reach dc2 but not each other, so there is no leader
			for _, other := range servers[:i] {
				f.Net.Cut(n.Addr, other.Addr)
			}
		}
		for _, n := range servers {
			n.Start()
		}
		secondary.Eventually("the servers are back", func() bool {
			return secondary.Leader().countAlive("/v1/agent/members?wan=1") == len(servers)+len(secondary.servers())
		})
		secondary.Sleep(time.Minute) // twice the TTL
		for _, n := range servers {
			for _, mode := range []string{"", "&stale", "&consistent"} {
				if a := n.Request("GET", "/v1/kv/none?token="+secret+mode, ""); a.Status != http.StatusInternalServerError || !strings.HasPrefix(a.Body, "No cluster leader") {
					t.Errorf("a read at %s, %q: %d %s", n.Name, mode, a.Status, a.Body)
				}
			}
			if a := n.Request("PUT", "/v1/kv/k?token="+secret, "v"); a.Status != http.StatusInternalServerError {
				t.Errorf("a write at %s: %d %s", n.Name, a.Status, a.Body)
			}
		}
		for _, n := range secondary.Running() {
			if a := n.Request("GET", "/v1/kv/none?token="+secret, ""); a.Status != granted {
				t.Errorf("cached token at %s: %d %s", n.Name, a.Status, a.Body)
			}
			if a := n.Request("GET", "/v1/kv/none?token="+uncached, ""); a.Status != http.StatusInternalServerError {
				t.Errorf("uncached token at %s: %d %s", n.Name, a.Status, a.Body)
			}
		}
		f.Net.HealAll()
		f.WaitStable()
		for _, n := range append(primary.Running(), secondary.Running()...) {
			n.cluster.Eventually("all tokens are valid at "+n.Name, func() bool { return n.readStatus(secret) == granted && n.readStatus(uncached) == granted })
		}
	})
}

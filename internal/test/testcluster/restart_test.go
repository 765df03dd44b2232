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

// Leaders that are stopped in order cost nobody a write, as they answer what they have taken, and no write waits long.
func TestStoppedLeadersLoseNoWrites(t *testing.T) {
	Run(t, 3, 1, "", func(c *Cluster) {
		c.Net.Latency(5 * time.Millisecond)
		client := c.Node("c1")
		var writers sync.WaitGroup
		var over atomic.Bool
		for i := range 4 {
			writers.Go(func() {
				for !over.Load() {
					begin := time.Now()
					if a := client.Ask("PUT", fmt.Sprintf("/v1/kv/by/%d", i), "v"); !a.OK() {
						t.Errorf("%d %s", a.Status, a.Body)
					}
					if took := time.Since(begin); took > 300*time.Millisecond {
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
			c.Settled()
		}
		over.Store(true)
		writers.Wait()
	})
}

// Servers that have all been killed and started again do not know all tokens until they have a leader. They say so, rather than that
// there is no such token; and other datacenters, which ask them about tokens, go by their down policy.
func TestNobodyDeniesByAnOldState(t *testing.T) {
	Federate(t, 2, 3, 1, owned(false, ""), func(f *Federation) {
		here, there := f.DC(1), f.DC(2)
		_, secret := here.Leader().newToken("writers", false)
		_, unheard := here.Leader().newToken("others", false)
		for _, n := range there.Running() {
			if got := n.may(secret); got != granted {
				t.Fatalf("at %s: %d", n.Name, got)
			}
		}
		servers := here.servers()
		for _, n := range servers {
			n.Crash()
		}
		for i, n := range servers { // they reach the other datacenter, but not each other, so that nobody leads
			for _, other := range servers[:i] {
				f.Net.Cut(n.Addr, other.Addr)
			}
		}
		for _, n := range servers {
			n.Start()
		}
		there.Eventually("the servers are back", func() bool {
			return there.Leader().counted("/v1/agent/members?wan=1") == len(servers)+len(there.servers())
		})
		there.Sleep(time.Minute) // twice the TTL
		for _, n := range servers {
			for _, mode := range []string{"", "&stale", "&consistent"} {
				if a := n.Ask("GET", "/v1/kv/none?token="+secret+mode, ""); a.Status != http.StatusInternalServerError || !strings.HasPrefix(a.Body, "No cluster leader") {
					t.Errorf("a read at %s, %q: %d %s", n.Name, mode, a.Status, a.Body)
				}
			}
			if a := n.Ask("PUT", "/v1/kv/k?token="+secret, "v"); a.Status != http.StatusInternalServerError {
				t.Errorf("a write at %s: %d %s", n.Name, a.Status, a.Body)
			}
		}
		for _, n := range there.Running() {
			if a := n.Ask("GET", "/v1/kv/none?token="+secret, ""); a.Status != granted {
				t.Errorf("a token that has been heard of, at %s: %d %s", n.Name, a.Status, a.Body)
			}
			if a := n.Ask("GET", "/v1/kv/none?token="+unheard, ""); a.Status != http.StatusInternalServerError {
				t.Errorf("a token that has not been heard of, at %s: %d %s", n.Name, a.Status, a.Body)
			}
		}
		f.Net.HealAll()
		f.Settled()
		for _, n := range append(here.Running(), there.Running()...) {
			n.cluster.Eventually("all tokens are good at "+n.Name, func() bool { return n.may(secret) == granted && n.may(unheard) == granted })
		}
	})
}

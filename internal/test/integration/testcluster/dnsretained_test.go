package testcluster

import (
	"fmt"
	"net/http"
	"slices"
	"sync"
	"testing"
	"time"

	"lictor/internal/test/kit/tier"
)

var retainedNames = []string{"web.service.consul.", "web.node.consul.", "all.query.consul.", "near.query.consul."}

// retainNames registers retainedNames and resolves them at each client agent.
func retainNames(c *Cluster) {
	for _, r := range [][3]string{
		{"PUT", "/v1/catalog/register", `{"Node": "web", "Address": "192.0.2.1", "Service": {"Service": "web"}}`},
		{"POST", "/v1/query", `{"Name": "all", "Service": {"Service": "web"}}`},
		{"POST", "/v1/query", `{"Name": "near", "Service": {"Service": "web", "Near": "_agent"}}`},
	} {
		if got := c.Leader().Request(r[0], r[1], r[2]); got.Status != http.StatusOK {
			c.Fatalf("%s: %s", r[1], got.Body)
		}
	}
	requireNames(c, true, time.Second)
}

// requireNames looks up retainedNames at all client agents at once.
func requireNames(c *Cluster, exist bool, within time.Duration) {
	var lookups sync.WaitGroup
	for _, n := range slices.DeleteFunc(c.Running(), func(n *Node) bool { return n.Server }) {
		for _, name := range retainedNames {
			lookups.Go(func() {
				start := time.Now()
				if got := resolves(n, name); got != exist || time.Since(start) > within {
					c.Errorf("%s at %s: has an address: %t after %s, want %t within %s", name, n.Name, got, time.Since(start), exist, within)
				}
			})
		}
	}
	lookups.Wait()
}

func runningServers(c *Cluster) []*Node {
	return slices.DeleteFunc(c.Running(), func(n *Node) bool { return !n.Server })
}

func TestDNSPrefersOtherServersToRetainedAnswers(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	for _, tc := range []struct{ servers, leaders, followers int }{{3, 0, 1}, {3, 1, 0}, {5, 1, 1}} {
		t.Run(fmt.Sprintf("%+v", tc), func(t *testing.T) {
			Run(t, tc.servers, 5, "", func(c *Cluster) {
				defer c.Heal()
				retainNames(c)
				c.Sleep(190 * time.Second) // the streams end
				c.Leader().Request("PUT", "/v1/catalog/deregister", `{"Node": "web"}`)
				c.Sleep(time.Second)
				for _, n := range slices.Concat([]*Node{c.Leader()}[:tc.leaders], []*Node{c.Follower()}[:tc.followers]) {
					c.Cut(n)
				}
				for range 10 {
					requireNames(c, false, time.Second)
					c.Sleep(time.Second)
				}
			})
		})
	}
}

func TestDNSPrefersOtherServersOfRemoteDatacenter(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	Federate(t, 2, 3, 1, "", func(f *Federation) {
		local, remote := f.DC(1), f.DC(2)
		expect := func(i int, want bool) {
			for _, n := range local.Running() {
				if got := resolves(n, fmt.Sprintf("web%d.node.dc2.consul.", i)); got != want {
					t.Errorf("web%d at %s has an address: %t", i, n.Name, got)
				}
			}
		}
		const names = 9 // after three rounds, each server has been frozen while the others were still marked as failed
		for i := range names {
			remote.Leader().putOK("/v1/catalog/register", fmt.Sprintf(`{"Node": "web%d", "Address": "192.0.2.1"}`, i))
			local.Sleep(time.Second)
			expect(i, true)
		}
		local.Sleep(13 * time.Minute) // the streams end, also those of the relays
		for i := range names {
			remote.Leader().putOK("/v1/catalog/deregister", fmt.Sprintf(`{"Node": "web%d"}`, i))
			local.Sleep(time.Second)
			remote.Cut(runningServers(remote)[i%3])
			expect(i, false)
			remote.Heal()
			local.Sleep(10 * time.Second)
		}
	})
}

// The other local servers respond sooner, but have no route.
func TestDNSWaitsForTheOnlyRelay(t *testing.T) {
	t.Parallel()
	Federate(t, 2, 3, 0, "", func(f *Federation) {
		local, remote := f.DC(1), f.DC(2)
		remote.Leader().putOK("/v1/catalog/register", `{"Node": "web", "Address": "192.0.2.1"}`)
		remote.Leader().Put("k", "v")
		relay := local.Follower()
		callers := slices.DeleteFunc(local.Running(), func(n *Node) bool { return n == relay })
		for _, n := range callers {
			for _, server := range remote.Running() {
				f.Net.Cut(n.Addr, server.Addr)
			}
		}
		local.Sleep(30 * time.Second)
		for _, n := range callers {
			local.Eventually("a relay is found", func() bool { return n.remoteValue(2, "k") == "v" })
			f.Net.Pause(relay.Addr)
			time.AfterFunc(700*time.Millisecond, func() { f.Net.Resume(relay.Addr) })
			if !resolves(n, "web.node.dc2.consul.") {
				t.Errorf("web at %s has no address", n.Name)
			}
			local.Sleep(time.Second)
		}
	})
}

// A strict read is slow on every server while they cannot reach each other. A server that the fetch has left must not draw it from the others.
func TestDNSDoesNotAbandonEveryRemoteServer(t *testing.T) {
	t.Parallel()
	Federate(t, 2, 1, 0, `dns_config { allow_stale = false } autopilot { server_stabilization_time = "1s" }`, func(f *Federation) {
		local, remote := f.DC(1).Leader(), f.DC(2)
		remote.Add("dc2-s2", true)
		remote.Eventually("there are two voters", func() bool { return len(remote.Voters()) == 2 })
		remote.Leader().putOK("/v1/catalog/register", `{"Node": "web", "Address": "192.0.2.1"}`)
		for _, paused := range remote.Running() {
			remote.Sleep(3 * time.Minute) // all marks expire
			f.Net.Cut(remote.Leader().Addr, remote.Follower().Addr)
			remote.Sleep(200 * time.Millisecond) // the read lease lapses
			f.Net.Pause(paused.Addr)
			time.AfterFunc(400*time.Millisecond, func() { f.Net.Resume(paused.Addr) })
			time.AfterFunc(700*time.Millisecond, f.Net.HealAll)
			if !resolves(local, "web.node.dc2.consul.") {
				t.Errorf("web has no address while %s pauses", paused.Name)
			}
		}
	})
}

// The connection to the server that took over the fetch breaks, at any moment.
func TestDNSReturnsToSlowRemoteServer(t *testing.T) {
	t.Parallel()
	Federate(t, 2, 1, 0, `dns_config { allow_stale = false } autopilot { server_stabilization_time = "1s" }`, func(f *Federation) {
		local, remote := f.DC(1).Leader(), f.DC(2)
		slow, distant := remote.Leader(), remote.Add("dc2-s2", true)
		slow.putOK("/v1/catalog/register", `{"Node": "web", "Address": "192.0.2.1"}`)
		f.Net.Delay(distant.Addr, 25*time.Millisecond)
		remote.Sleep(5 * time.Minute) // the coordinates converge
		for at := 300 * time.Millisecond; at < 600*time.Millisecond; at += 40 * time.Millisecond {
			f.Net.Cut(local.Addr, slow.Addr)
			time.AfterFunc(at, func() { f.Net.Reset(distant.Addr) })
			time.AfterFunc(800*time.Millisecond, f.Net.HealAll)
			if !resolves(local, "web.node.dc2.consul.") {
				t.Errorf("web has no address after a reset at %s", at)
			}
			remote.Sleep(30 * time.Second)
		}
	})
}

func TestDNSDoesNotWaitDuringTotalOutage(t *testing.T) {
	t.Parallel()
	Run(t, 3, 1, "", func(c *Cluster) {
		defer c.Heal()
		retainNames(c)
		for _, n := range runningServers(c) {
			c.Cut(n)
		}
		var waited time.Duration
		for range 120 {
			start := time.Now()
			requireNames(c, true, time.Second)
			waited += time.Since(start)
			c.Sleep(250 * time.Millisecond)
		}
		if waited > 2*time.Second {
			c.Errorf("lookups waited for %s in total", waited)
		}
	})
}

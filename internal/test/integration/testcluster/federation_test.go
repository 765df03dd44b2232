package testcluster

import (
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"lictor/internal/test/kit/tier"
)

// Every agent can send reads, writes, events and snapshot requests to another datacenter.
func TestAgentsReachOtherDatacenters(t *testing.T) {
	t.Parallel()
	Federate(t, 2, 2, 1, "", func(f *Federation) {
		for i, n := range f.DC(1).Running() {
			key := "from-" + n.Name
			if a := n.Request("PUT", "/v1/kv/"+key+"?dc=dc2", "v"); !a.OK() {
				t.Fatalf("%s writes: %d %s", n.Name, a.Status, a.Body)
			}
			for _, mode := range []string{"", "&consistent", "&stale", "&cached"} {
				f.DC(1).Eventually("the write is visible with "+mode, func() bool { return n.Get("/v1/kv/"+key+"?raw&dc=dc2"+mode) == "v" })
			}
			if got, _ := n.Value(key, ""); got != "" {
				t.Errorf("%s: the key was also written locally", n.Name)
			}
			a := n.Request("GET", "/v1/catalog/nodes?dc=dc2", "")
			if !a.OK() || strings.Count(a.Body, `"Datacenter":"dc2"`) != 3 || strings.Contains(a.Body, `"dc1-`) {
				t.Errorf("%s: nodes of dc2: %d %s", n.Name, a.Status, a.Body)
			}
			if a := n.Request("GET", "/v1/kv/x?dc=dc9", ""); a.Status != http.StatusInternalServerError || a.Body != "No path to datacenter" {
				t.Errorf("%s: an unknown datacenter: %d %q", n.Name, a.Status, a.Body)
			}
			if a := n.Request("PUT", "/v1/event/fire/deploy?dc=dc2", ""); !a.OK() {
				t.Errorf("%s: event: %d %s", n.Name, a.Status, a.Body)
			}
			f.DC(2).Eventually("the event arrives", func() bool { return strings.Count(f.DC(2).Node("dc2-c1").Get("/v1/event/list"), "deploy") == i+1 })
			for _, mode := range []string{"", "&stale"} {
				if a := n.Request("GET", "/v1/operator/raft/configuration?dc=dc2"+mode, ""); !a.OK() || strings.Count(a.Body, `"Node":"dc2-`) != 2 {
					t.Errorf("%s: servers of dc2 with %s: %d %s", n.Name, mode, a.Status, a.Body)
				}
			}
			if got := n.Get("/v1/agent/self"); n.Server && !strings.Contains(got, `"known_datacenters":"2"`) {
				t.Errorf("%s: wrong known_datacenters: %s", n.Name, got)
			}
			if got := n.Get("/v1/operator/usage?global"); !strings.Contains(got, `"dc1":{"Nodes":3`) || !strings.Contains(got, `"dc2":{"Nodes":3`) {
				t.Errorf("%s: global usage: %s", n.Name, got)
			}
			snapshot := n.Request("GET", "/v1/snapshot?dc=dc2", "")
			if !snapshot.OK() || len(snapshot.Body) < 100 {
				t.Errorf("%s: snapshot: %d", n.Name, snapshot.Status)
			}
			if a := n.Request("PUT", "/v1/snapshot?dc=dc2", snapshot.Body); !a.OK() {
				t.Errorf("%s: restore: %d %s", n.Name, a.Status, a.Body)
			}
		}
	})
}

// A cross-datacenter blocking query returns when its result changes.
func TestBlockingQueryAcrossDatacenters(t *testing.T) {
	t.Parallel()
	Federate(t, 2, 1, 1, "", func(f *Federation) {
		remote := f.DC(2).Leader()
		remote.Put("k", "1")
		for _, n := range f.DC(1).Running() {
			index := n.Request("GET", "/v1/kv/k?dc=dc2", "").Header.Get("X-Consul-Index")
			done := make(chan string, 50)
			for range cap(done) {
				go func() { done <- n.Request("GET", "/v1/kv/k?raw&dc=dc2&wait=20s&index="+index, "").Body }()
			}
			f.DC(1).Sleep(time.Second)
			if len(done) > 0 {
				t.Errorf("%s: the query did not block: %q", n.Name, <-done)
			}
			remote.Put("k", "by "+n.Name)
			for range cap(done) {
				if got := <-done; got != "by "+n.Name {
					t.Errorf("%s: the blocking query returned %q", n.Name, got)
				}
			}
		}
	})
}

// A coordinate update goes to the datacenter in ?dc. WAN coordinates are served locally regardless of ?dc.
func TestCoordinatesAcrossDatacenters(t *testing.T) {
	t.Parallel()
	Federate(t, 2, 1, 1, "", func(f *Federation) {
		if a := f.DC(2).Leader().Request("PUT", "/v1/catalog/register", `{"Node":"other","Address":"10.9.9.9"}`); !a.OK() {
			t.Fatal(a.Body)
		}
		for i, n := range f.DC(1).Running() {
			body := fmt.Sprintf(`{"Node":"other","Coord":{"Vec":[0,0,0,0,0,0,0,0],"Error":1.5,"Height":%d}}`, i+7)
			if a := n.Request("PUT", "/v1/coordinate/update?dc=dc2", body); !a.OK() {
				t.Errorf("%s: %d %s", n.Name, a.Status, a.Body)
			}
			f.DC(1).Eventually("the coordinate is stored", func() bool {
				return strings.Contains(n.Get("/v1/coordinate/node/other?dc=dc2"), fmt.Sprintf(`"Height":%d`, i+7))
			})
			if a := n.Request("PUT", "/v1/coordinate/update?dc=dc9", body); a.Status != http.StatusInternalServerError || a.Body != "No path to datacenter" {
				t.Errorf("%s: an unknown datacenter: %d %q", n.Name, a.Status, a.Body)
			}
			if got := n.Get("/v1/coordinate/datacenters?dc=dc9"); !strings.Contains(got, `"dc1"`) || !strings.Contains(got, `"dc2"`) {
				t.Errorf("%s: WAN coordinates: %s", n.Name, got)
			}
		}
	})
}

// A forwarded read takes little more than one round trip, even if it fails remotely.
func TestForwardedReadCostsOneRoundTrip(t *testing.T) {
	t.Parallel()
	Federate(t, 2, 1, 1, "", func(f *Federation) {
		f.DC(2).Leader().Put("k", "v")
		f.Net.Delay(f.DC(2).Leader().Addr, 39*time.Millisecond) // the network adds 1 ms, and up to 10% of jitter
		for _, n := range f.DC(1).Running() {
			n.remoteValue(2, "k")
			for i := range 20 {
				start := time.Now()
				if i%2 == 0 {
					if got := n.remoteValue(2, "k"); got != "v" {
						t.Fatalf("%s read %q", n.Name, got)
					}
				} else if a := n.Request("GET", "/v1/query/00000000-0000-0000-0000-000000000001?dc=dc2", ""); a.Status != http.StatusNotFound {
					t.Fatalf("%s: missing prepared query: %d %s", n.Name, a.Status, a.Body)
				}
				limit := 89 * time.Millisecond
				if !n.Server {
					limit += 3 * time.Millisecond // the hop to its server
				}
				if took := time.Since(start); took < 78*time.Millisecond || took > limit {
					t.Errorf("%s: a read took %s", n.Name, took)
				}
			}
			if n.Server && !strings.Contains(n.Get("/v1/agent/metrics?format=prometheus"), `consul_rpc_cross_dc{datacenter="dc2"}`) {
				t.Errorf("%s lacks the rpc.cross_dc metric", n.Name)
			}
		}
	})
}

// A cut link is detected, does not slow other requests, and is used again after it heals.
func TestWANLinkCutAndHealed(t *testing.T) {
	t.Parallel()
	Federate(t, 3, 1, 1, "", func(f *Federation) {
		for i := range 3 {
			f.DC(i+1).Leader().Put("k", "v")
		}
		client := f.DC(1).Node("dc1-c1")
		if client.remoteValue(2, "k") != "v" {
			t.Fatal("the link does not work")
		}
		f.Partition(1, 2)
		f.Partition(3, 2) // prevents relaying
		for range 200 {   // too many to time out one after another
			go client.Request("GET", "/v1/kv/k?dc=dc2", "")
		}
		for range 20 {
			start := time.Now()
			if v, err := client.Value("k", ""); v != "v" || err != nil {
				t.Fatal(v, err)
			}
			if took := time.Since(start); took > 10*time.Millisecond {
				t.Errorf("a local read took %s", took)
			}
			start = time.Now()
			if client.remoteValue(3, "k") != "v" || time.Since(start) > 20*time.Millisecond {
				t.Errorf("a read of another datacenter took %s", time.Since(start))
			}
			f.DC(1).Sleep(500 * time.Millisecond)
		}
		start := time.Now()
		a := client.Request("GET", "/v1/kv/k?dc=dc2", "")
		if a.Status != http.StatusInternalServerError || !strings.HasPrefix(a.Body, "Remote DC has no server currently reachable") || time.Since(start) > 4*time.Second {
			t.Errorf("over a cut link: %d %s after %s", a.Status, a.Body, time.Since(start))
		}
		f.Net.HealAll()
		start = time.Now()
		f.DC(1).Eventually("the link is used again", func() bool { return client.remoteValue(2, "k") == "v" })
		if took := time.Since(start); took > 10*time.Second {
			t.Errorf("the link was used again after %s", took)
		}
	})
}

// A lost datacenter is reachable again after its server restarts at another address.
func TestLostDatacenterReturnsAtNewAddress(t *testing.T) {
	t.Parallel()
	Federate(t, 2, 1, 0, "", func(f *Federation) {
		local, remote := f.DC(1).Leader(), f.DC(2).Leader()
		remote.Put("k", "v")
		if local.remoteValue(2, "k") != "v" {
			t.Fatal("the link does not work")
		}
		cached := []string{"/v1/health/service/consul?dc=dc2&cached", "/v1/catalog/services?dc=dc2&cached"}
		for _, path := range cached {
			local.Get(path)
		}
		remote.Kill()
		f.DC(1).Eventually("the loss of dc2 is detected", func() bool {
			return local.Get("/v1/kv/k?dc=dc2") == "Remote DC has no server currently reachable (dc2)"
		})
		f.DC(1).Sleep(time.Minute)
		start := time.Now()
		if a := local.Request("GET", "/v1/kv/k?dc=dc2", ""); a.OK() || time.Since(start) > 10*time.Millisecond {
			t.Errorf("a lost datacenter: %d after %s", a.Status, time.Since(start))
		}
		for _, path := range cached {
			a := local.Request("GET", path, "")
			if age, _ := strconv.Atoi(a.Header.Get("Age")); !a.OK() || age < 60 || age > 70 {
				t.Errorf("%s, a minute after its datacenter was lost: %d, age %q", path, a.Status, a.Header.Get("Age"))
			}
		}
		if names := local.Datacenters(); len(names) != 2 {
			t.Errorf("datacenters: %v", names)
		}
		remote.Addr = "10.0.2.77"
		remote.Start()
		f.DC(1).Eventually("dc2 is reachable again", func() bool { return local.remoteValue(2, "k") == "v" })
		remote.Quit()
		f.DC(1).Eventually("a datacenter that has left is gone", func() bool { return len(local.Datacenters()) == 1 })
		if got := local.Get("/v1/kv/k?dc=dc2"); got != "No path to datacenter" {
			t.Errorf("request to a datacenter that has left: %s", got)
		}
		remote.Start()
	})
}

// Force-leave removes a failed remote server by its WAN name, with or without ?wan.
func TestForceLeaveRemoteServer(t *testing.T) {
	t.Parallel()
	Federate(t, 2, 1, 0, "", func(f *Federation) {
		local, dead := f.DC(1).Leader(), f.DC(2).Leader()
		for _, query := range []string{"", "?wan"} {
			dead.Crash()
			f.DC(1).Eventually("the server is marked failed", func() bool { return strings.Contains(local.Get("/v1/agent/members?wan=1"), `"Status":4`) })
			if a := local.Request("PUT", "/v1/agent/force-leave/"+dead.Name+".dc2"+query, ""); !a.OK() {
				t.Errorf("with %q: %d %s", query, a.Status, a.Body)
			}
			f.DC(1).Eventually("the server has left", func() bool { return strings.Contains(local.Get("/v1/agent/members?wan=1"), `"Status":3`) })
			dead.Start()
			f.WaitStable()
		}
	})
}

// While one remote server is down, requests go to the others.
func TestRequestsSkipCrashedRemoteServer(t *testing.T) {
	t.Parallel()
	Federate(t, 2, 3, 0, "", func(f *Federation) {
		local := f.DC(1).Leader()
		f.DC(2).Leader().Put("k", "v")
		for _, n := range f.DC(2).Running() {
			n.Crash()
			f.DC(2).Leader()
			for range 10 {
				if a := local.Request("GET", "/v1/kv/k?raw&dc=dc2", ""); a.Body != "v" {
					t.Errorf("without %s: %d %s", n.Name, a.Status, a.Body)
				}
				f.DC(1).Sleep(200 * time.Millisecond)
			}
			n.Start()
			f.WaitStable()
		}
	})
}

// With UDP blocked between datacenters, gossip over TCP recovers from a partition, marks no live server as failed, and still
// detects a failure promptly.
func TestFederationWithoutUDP(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	Federate(t, 3, 2, 0, `gossip_wan { transport = "tcp" }`, func(f *Federation) {
		f.BlockUDP()
		f.Partition(1, 2)
		f.DC(1).Sleep(2 * time.Minute)
		f.Net.HealAll()
		f.WaitStable()
		for range 300 {
			f.DC(1).Sleep(time.Second)
			for _, c := range f.All {
				for _, n := range c.servers() {
					if n.countAlive("/v1/agent/members?wan=1") != 6 {
						t.Fatalf("%s marked a live server as failed: %s", n.Name, n.Get("/v1/agent/members?wan=1"))
					}
				}
			}
		}
		dead := f.DC(2).Follower()
		dead.Kill()
		start := time.Now()
		for _, dc := range []int{1, 3} {
			f.DC(dc).Eventually("the failure is detected", func() bool { return f.DC(dc).Leader().countAlive("/v1/agent/members?wan=1") == 5 })
		}
		if took := time.Since(start); took > time.Minute {
			t.Errorf("the failure was detected after %s", took)
		}
		dead.Start()
	})
}

// Excess requests to a slow datacenter are shed immediately, and other requests stay fast.
func TestSlowDatacenterDoesNotDelayOthers(t *testing.T) {
	t.Parallel()
	Federate(t, 3, 1, 0, "", func(f *Federation) {
		local, slow := f.DC(1).Leader(), f.DC(2).Leader()
		f.DC(3).Leader().Put("k", "v")
		local.remoteValue(2, "k")
		f.Net.Delay(slow.Addr, time.Second)
		const many = 3000
		responses := make(chan Response, many)
		for i := range many {
			go func() { responses <- local.Request("GET", fmt.Sprintf("/v1/kv/k%d?dc=dc2", i), "") }()
		}
		f.DC(1).Sleep(10 * time.Millisecond)
		early := len(responses)
		for range 20 {
			start := time.Now()
			if a := local.Request("PUT", "/v1/kv/local", "v"); !a.OK() || time.Since(start) > 5*time.Millisecond {
				t.Errorf("a local write: %d after %s", a.Status, time.Since(start))
			}
			start = time.Now()
			if local.remoteValue(3, "k") != "v" || time.Since(start) > 10*time.Millisecond {
				t.Errorf("a read of another datacenter took %s", time.Since(start))
			}
		}
		count := map[int]int{}
		for range many {
			count[(<-responses).Status]++
		}
		if early < many/2 || count[http.StatusTooManyRequests] != early || count[http.StatusNotFound] != many-early {
			t.Errorf("%d immediate responses; by status %v", early, count)
		}
	})
}

// With translate_wan_addrs, HTTP responses show the WAN addresses of remote nodes and services.
func TestWANAddressesOfOtherDatacenters(t *testing.T) {
	t.Parallel()
	Federate(t, 2, 1, 1, "translate_wan_addrs = true", func(f *Federation) {
		remote := f.DC(2).Leader()
		body := `{"Node": "ext", "Address": "10.9.9.9", "TaggedAddresses": {"wan": "1.2.3.4"}, "Service": {"Service": "web", "Port": 80,
			"Address": "10.9.9.8", "TaggedAddresses": {"wan": {"Address": "1.2.3.5", "Port": 8080}}}}`
		if a := remote.Request("PUT", "/v1/catalog/register", body); !a.OK() {
			t.Fatal(a.Body)
		}
		query := `{"Name": "far", "Service": {"Service": "web", "Failover": {"Datacenters": ["dc2"]}}}`
		if a := f.DC(1).Leader().Request("POST", "/v1/query", query); !a.OK() {
			t.Fatal(a.Body)
		}
		for _, n := range f.DC(1).Running() {
			if got := n.Get("/v1/query/far/execute"); !strings.Contains(got, `"Address":"1.2.3.4"`) || !strings.Contains(got, `"Port":8080,"Weights"`) {
				t.Errorf("a query that fails over at %s: %s", n.Name, got)
			}
			for path, want := range map[string][]string{
				"/v1/catalog/nodes": {`"Address":"1.2.3.4"`}, "/v1/catalog/node/ext": {`"Address":"1.2.3.4"`, `"Address":"1.2.3.5"`},
				"/v1/catalog/service/web": {`"Address":"1.2.3.4"`, `"ServiceAddress":"1.2.3.5"`, `"ServicePort":8080`},
				"/v1/health/service/web":  {`"Address":"1.2.3.4"`, `"Address":"1.2.3.5"`, `"Port":8080`},
			} {
				got := n.Request("GET", path+"?dc=dc2", "")
				for _, w := range want {
					if !strings.Contains(got.Body, w) {
						t.Errorf("%s at %s lacks %s: %s", path, n.Name, w, got.Body)
					}
				}
				if got.Header.Get("X-Consul-Translate-Addresses") != "true" || strings.Contains(remote.Get(path), `Address":"1.2.3.4",`) {
					t.Errorf("%s: headers %v, local response %s", path, got.Header, remote.Get(path))
				}
			}
		}
	})
}

// A prepared query without healthy local instances fails over, on every agent.
func TestPreparedQueryFailsOverFromCriticalInstances(t *testing.T) {
	t.Parallel()
	Federate(t, 3, 1, 1, "", func(f *Federation) {
		for i, n := range []*Node{f.DC(1).Leader(), f.DC(3).Leader()} {
			status := []string{"critical", "passing"}[i]
			body := fmt.Sprintf(`{"Node": "ext%d", "Address": "10.9.9.9", "Service": {"Service": "web", "Port": 80}, "Check": {"CheckID": "c", "Name": "c", "Status": %q, "ServiceID": "web"}}`, i, status)
			if a := n.Request("PUT", "/v1/catalog/register", body); !a.OK() {
				t.Fatal(a.Body)
			}
		}
		for name, failover := range map[string]string{"near": `"NearestN": 2`, "named": `"Datacenters": ["dc9", "dc2", "dc3"]`, "none": `"NearestN": 0`} {
			body := fmt.Sprintf(`{"Name": %q, "Service": {"Service": "web", "Failover": {%s}}, "DNS": {"TTL": "7s"}}`, name, failover)
			if a := f.DC(1).Leader().Request("POST", "/v1/query", body); !a.OK() {
				t.Fatal(a.Body)
			}
		}
		for _, n := range f.DC(1).Running() {
			for _, name := range []string{"near", "named"} {
				got := n.Get("/v1/query/" + name + "/execute")
				if !strings.Contains(got, `"ext1"`) || !strings.Contains(got, `"Datacenter":"dc3"`) || !strings.Contains(got, `"TTL":"7s"`) || strings.Contains(got, `"Failovers":0`) {
					t.Errorf("%s at %s: %s", name, n.Name, got)
				}
			}
			if got := n.Get("/v1/query/none/execute"); !strings.Contains(got, `"Nodes":[]`) || !strings.Contains(got, `"Failovers":0`) {
				t.Errorf("without failover at %s: %s", n.Name, got)
			}
		}
	})
}

// Requests are relayed through a third datacenter when the direct link is cut.
func TestRequestIsRelayedAroundCutLink(t *testing.T) {
	t.Parallel()
	Federate(t, 3, 1, 1, "", func(f *Federation) {
		remote := f.DC(3).Leader()
		remote.Put("k", "v")
		f.Partition(1, 3)
		for _, n := range f.DC(1).Running() {
			f.DC(1).Eventually("a relay is found", func() bool { return n.remoteValue(3, "k") == "v" })
			start := time.Now()
			if a := n.Request("PUT", "/v1/kv/"+n.Name+"?dc=dc3", "v"); !a.OK() || time.Since(start) > 50*time.Millisecond {
				t.Errorf("%s writes: %d %s after %s", n.Name, a.Status, a.Body, time.Since(start))
			}
			index := n.Request("GET", "/v1/kv/k?dc=dc3", "").Header.Get("X-Consul-Index")
			done := make(chan string, 1)
			go func() { done <- n.Request("GET", "/v1/kv/k?raw&dc=dc3&wait=20s&index="+index, "").Body }()
			f.DC(1).Sleep(2 * time.Second)
			remote.Put("k", "by "+n.Name)
			start = time.Now()
			if got := <-done; got != "by "+n.Name || time.Since(start) > time.Second {
				t.Errorf("%s: the blocking query returned %q after %s", n.Name, got, time.Since(start))
			}
			remote.Put("k", "v")
		}
		f.Partition(2, 3) // dc3 is now unreachable, and requests must not loop
		f.DC(1).Eventually("dc3 is unreachable", func() bool { return strings.HasPrefix(f.DC(1).Leader().remoteValue(3, "k"), "Remote DC has no server") })
	})
}

// After a local or remote restart, a server finds a relay before the direct attempt times out. DNS resolvers would not wait that
// long.
func TestFirstRequestIsRelayedPromptly(t *testing.T) {
	t.Parallel()
	Federate(t, 3, 1, 0, "", func(f *Federation) {
		local, remote := f.DC(1).Leader(), f.DC(3).Leader()
		remote.Put("k", "v")
		f.Partition(1, 3)
		for _, n := range []*Node{local, remote} {
			n.Shutdown()
			f.DC(1).Sleep(2 * time.Minute)
			n.Start()
			f.DC(1).Eventually("the datacenter is known", func() bool { return local.countAlive("/v1/agent/members?wan=1") == 3 })
			start := time.Now()
			f.DC(1).Eventually("dc3 is reachable", func() bool { return local.remoteValue(3, "k") == "v" })
			if took := time.Since(start); took > 2*time.Second {
				t.Errorf("after restarting %s, the first response took %s", n.Name, took)
			}
		}
	})
}

// A server that is alive in gossip but unreachable by RPC is avoided, even if callers cancel before its RPCs time out.
func TestShortTimeoutsAvoidUnreachableRemoteServer(t *testing.T) {
	t.Parallel()
	Federate(t, 2, 2, 0, "", func(f *Federation) {
		local := f.DC(1).Node("dc1-s1")
		for _, unreachable := range f.DC(2).Running() {
			f.Net.Cut(local.Addr, unreachable.Addr)
			f.DC(1).Sleep(30 * time.Second)
			failed := local.countFailures(60, "GET", "/v1/kv/none?dc=dc2", http.StatusNotFound)
			if failed > 15 {
				t.Errorf("without %s %d of 60 requests fail", unreachable.Name, failed)
			}
			f.Net.HealAll()
			f.DC(1).Sleep(3 * time.Minute)
		}
	})
}

// A relayed request to a leaderless datacenter is tried once and fails with "No cluster leader".
func TestNoLeaderErrorThroughRelay(t *testing.T) {
	t.Parallel()
	Federate(t, 3, 1, 0, `autopilot { server_stabilization_time = "1s" }`, func(f *Federation) {
		remote := f.DC(3)
		second := remote.Add("dc3-s2", true)
		remote.Eventually("there are two voters", func() bool { return len(remote.Voters()) == 2 })
		f.Partition(1, 3)
		local := f.DC(1).Leader()
		remote.Node("dc3-s1").Put("k", "v")
		f.DC(1).Eventually("a relay is found", func() bool { return local.remoteValue(3, "k") == "v" })
		second.Crash()
		remote.Eventually("there is no leader", func() bool { return remote.Node("dc3-s1").Get("/v1/status/leader") == `""` })
		start := time.Now()
		got := local.remoteValue(3, "k")
		if took := time.Since(start); took > 8*time.Second || !strings.Contains(got, "No cluster leader") {
			t.Errorf("%s after %s", got, took)
		}
		second.Start()
	})
}

// A client agent reports a leaderless remote datacenter as promptly as a server does.
func TestClientReportsRemoteNoLeaderPromptly(t *testing.T) {
	t.Parallel()
	Federate(t, 2, 2, 1, "", func(f *Federation) {
		remote, local := f.DC(2), f.DC(1).Node("dc1-c1")
		remote.Leader().Put("k", "v")
		lost := remote.Follower()
		lost.Crash()
		remote.Eventually("there is no leader", func() bool { return remote.servers()[0].Get("/v1/status/leader") == `""` })
		local.remoteValue(2, "k") // the first request may go to the crashed server
		for range 5 {
			start := time.Now()
			got := local.remoteValue(2, "k")
			if took := time.Since(start); took > 8*time.Second || !strings.Contains(got, "No cluster leader") {
				t.Errorf("%s after %s", got, took)
			}
		}
		lost.Start()
	})
}

// A cross-datacenter read counts once against a server's rate limit, even if it has to open a connection.
func TestForwardedReadCountsOnce(t *testing.T) {
	t.Parallel()
	Federate(t, 2, 1, 1, `limits { request_limits { mode = "enforcing" read_rate = 3 } }`, func(f *Federation) {
		f.DC(2).Leader().Put("k", "v")
		local := f.DC(1).Node("dc1-c1")
		// If opening a connection counted, every round would exceed the limit. Some do anyway, with the agents' own reads.
		for range 10 {
			f.DC(1).Sleep(10 * time.Minute) // closes idle connections
			if local.remoteValue(2, "k")+local.remoteValue(2, "k")+local.remoteValue(2, "k") == "vvv" {
				return
			}
		}
		t.Error("three reads in a row never fit a limit of three")
	})
}

// If only one local server can reach another datacenter, it relays for the others.
func TestLocalServerRelaysForOthers(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	Federate(t, 2, 3, 1, "", func(f *Federation) {
		local, remote := f.DC(1), f.DC(2)
		remote.Leader().Put("k", "v")
		for _, relay := range local.servers() {
			for _, server := range local.servers() {
				for _, other := range remote.servers() {
					if server != relay {
						f.Net.Cut(server.Addr, other.Addr)
					}
				}
			}
			local.Sleep(30 * time.Second)
			for _, caller := range local.Running() {
				failed := 0
				for range 30 {
					if caller.remoteValue(2, "k") != "v" {
						failed++
					}
					local.Sleep(time.Second)
				}
				if failed > 1 {
					t.Errorf("only %s reaches dc2, and %d of 30 reads at %s failed", relay.Name, failed, caller.Name)
				}
			}
			f.Net.HealAll()
			f.WaitStable()
		}
	})
}

// Cross-datacenter requests avoid a server that is partitioned from its peers.
func TestRequestsAvoidLeaderlessRemoteServer(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	Federate(t, 2, 3, 0, "", func(f *Federation) {
		local, remote := f.DC(1).Leader(), f.DC(2)
		remote.Leader().Put("k", "v")
		for _, isolated := range remote.servers() {
			remote.cutFromServers(isolated)
			remote.Sleep(30 * time.Second)
			if failed := local.countFailures(150, http.MethodGet, "/v1/kv/k?dc=dc2", http.StatusOK); failed > 2 { // the request that detects the partition fails
				t.Errorf("with %s isolated, %d of 150 reads failed", isolated.Name, failed)
			}
			if failed := local.countFailures(600, http.MethodPut, "/v1/kv/k?dc=dc2", http.StatusOK); failed > 2 { // however long the partition lasts
				t.Errorf("with %s isolated, %d of 600 writes failed", isolated.Name, failed)
			}
			f.Net.HealAll()
			f.WaitStable()
		}
	})
}

// A restarted server does not treat a high-latency datacenter as unreachable just because a relay responds sooner. Requests that
// were already forwarded to it cannot be relayed on to the primary datacenter.
func TestHighLatencyDatacenterIsReachableAfterRestart(t *testing.T) {
	t.Parallel()
	const token = "11111111-2222-3333-4444-555555555555"
	acl := fmt.Sprintf(`primary_datacenter = "dc3"
acl { enabled = true default_policy = "allow" enable_token_replication = true tokens { initial_management = %[1]q replication = %[1]q default = %[1]q } }`, token)
	Federate(t, 3, 1, 0, acl, func(f *Federation) {
		local, caller := f.DC(1).Leader(), f.DC(2).Leader()
		f.Net.Delay(f.DC(3).Leader().Addr, 150*time.Millisecond)
		local.Shutdown()
		f.DC(1).Sleep(time.Minute)
		local.Start()
		write := func(i int) string {
			return caller.Request("PUT", "/v1/acl/policy?dc=dc1", fmt.Sprintf(`{"Name": "p%d"}`, i)).Body
		}
		f.DC(1).Eventually("the datacenter is back", func() bool { return !strings.HasPrefix(write(0), "No path") })
		for i := range 20 {
			if got := write(i + 1); strings.Contains(got, "No path") {
				t.Errorf("write %d: %s", i, got)
			}
		}
	})
}

// Requests from all other agents keep succeeding while a datacenter's servers are replaced one at a time.
func TestRollingReplacementOfRemoteServers(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	Federate(t, 3, 1, 1, `autopilot { server_stabilization_time = "1s" }`, func(f *Federation) {
		remote := f.DC(2)
		remote.Add("dc2-s2", true)
		remote.Add("dc2-s3", true)
		remote.Eventually("there are three voters", func() bool { return len(remote.Voters()) == 3 })
		f.WaitStable()
		f.Net.Latency(10 * time.Millisecond) // so that an RPC is always in flight
		var running sync.WaitGroup
		stop := make(chan struct{})
		for _, n := range slices.Concat(f.DC(1).Running(), f.DC(3).Running()) {
			running.Go(func() {
				for i := 0; ; i++ {
					select {
					case <-stop:
						return
					default:
					}
					value := fmt.Sprint(i)
					if a := n.Request("PUT", "/v1/kv/of-"+n.Name+"?dc=dc2", value); !a.OK() {
						t.Errorf("%s writes %s: %d %s", n.Name, value, a.Status, a.Body)
					}
					if got := n.remoteValue(2, "of-"+n.Name); got != value {
						t.Errorf("%s wrote %s and read %q", n.Name, value, got)
					}
				}
			})
		}
		for i := range 3 {
			added := remote.Add(fmt.Sprintf("dc2-s%d", i+4), true)
			remote.Eventually("the new server votes", func() bool { return slices.Contains(remote.Voters(), added.Name) })
			remote.Node(fmt.Sprintf("dc2-s%d", i+1)).Quit()
			remote.Eventually("there are three voters", func() bool { return len(remote.Voters()) == 3 })
		}
		f.DC(1).Sleep(5 * time.Second)
		close(stop)
		running.Wait()
	})
}

// A prepared query fails over from a datacenter that has lost power, and fails back when it returns.
func TestPreparedQueryFailsOverFromLostDatacenter(t *testing.T) {
	t.Parallel()
	Federate(t, 3, 1, 1, "", func(f *Federation) {
		for i := range f.All[1:] {
			body := fmt.Sprintf(`{"Node": "ext%d", "Address": "10.9.9.9", "Service": {"Service": "web", "Port": 80}}`, i+2)
			if a := f.DC(i+2).Leader().Request("PUT", "/v1/catalog/register", body); !a.OK() {
				t.Fatal(a.Body)
			}
		}
		body := `{"Name": "q", "Service": {"Service": "web", "Failover": {"Datacenters": ["dc2", "dc3"]}}}`
		if a := f.DC(1).Leader().Request("POST", "/v1/query", body); !a.OK() {
			t.Fatal(a.Body)
		}
		const within = 10 * time.Second // two WAN gossip probes
		expectInstance := func(node string) {
			t.Helper()
			start := time.Now()
			for _, n := range f.DC(1).Running() {
				f.DC(1).Eventually("the query gives "+node, func() bool { return strings.Contains(n.Get("/v1/query/q/execute"), `"`+node+`"`) })
			}
			if took := time.Since(start); took > within {
				t.Errorf("the query gives %s after %s", node, took)
			}
		}
		expectInstance("ext2")
		lost := f.DC(2).Running()
		for _, n := range lost {
			n.Kill()
		}
		expectInstance("ext3")
		for _, n := range lost {
			n.Start()
		}
		f.DC(2).Leader()
		expectInstance("ext2")
	})
}

// While a datacenter is unreachable, a gossip key is installed in the others, but cannot be made primary or removed.
func TestKeyringWithUnreachableDatacenter(t *testing.T) {
	t.Parallel()
	const old, fresh = "cg8StVXbQJ0gPvMd9o7yrg==", "4leC33rgtXKIVUr9Nr0snQ=="
	Federate(t, 3, 1, 0, `encrypt = "`+old+`"`, func(f *Federation) {
		local := f.DC(1).Leader()
		f.Partition(1, 2)
		f.Partition(3, 2)
		f.DC(1).Eventually("the loss of dc2 is detected", func() bool {
			return strings.HasPrefix(local.Get("/v1/operator/keyring"), `datacenter "dc2"`) // the WAN pool no longer expects a response from dc2
		})
		body := `{"Key": "` + fresh + `"}`
		if a := local.Request("POST", "/v1/operator/keyring", body); a.OK() || !strings.Contains(a.Body, `datacenter "dc2"`) || strings.Contains(a.Body, `"dc3"`) {
			t.Errorf("install: %d %s", a.Status, a.Body)
		}
		last := f.DC(3).Leader()
		if got := last.Get("/v1/operator/keyring?local-only=true"); !strings.Contains(got, fresh) {
			t.Errorf("the key is not installed in dc3: %s", got)
		}
		for _, method := range []string{"PUT", "DELETE"} {
			if a := local.Request(method, "/v1/operator/keyring", body); a.OK() || !strings.Contains(a.Body, `nothing was changed: datacenter "dc2"`) {
				t.Errorf("%s: %d %s", method, a.Status, a.Body)
			}
		}
		if got := local.Get("/v1/operator/keyring?local-only=true"); !strings.Contains(got, `"PrimaryKeys":{"`+old+`":1}`) || !strings.Contains(got, fresh) {
			t.Errorf("final keyring: %s", got)
		}
	})
}

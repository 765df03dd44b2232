package testcluster

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"
)

// A prepared query fails over to other datacenters from any agent, and returns to local instances once there are some.
func TestPreparedQueriesFailOver(t *testing.T) {
	t.Parallel()
	Federate(t, 3, 1, 1, "", func(f *Federation) {
		register := func(dc int, service, node string) {
			t.Helper()
			body := fmt.Sprintf(`{"Node": %q, "Address": "10.0.0.%d", "Service": {"ID": %q, "Service": %q, "Port": 80}}`, node, dc, service, service)
			if a := f.DC(dc).Leader().Request("PUT", "/v1/catalog/register", body); !a.OK() {
				t.Fatalf("%d %s", a.Status, a.Body)
			}
		}
		register(3, "web", "w1")
		register(3, "web", "w2")
		for name, failover := range map[string]string{"named": `{"Datacenters": ["dc9", "dc2", "dc3"]}`, "nearest": `{"NearestN": 2}`,
			"targets": `{"Targets": [{"Datacenter": "dc3"}]}`, "dc2 alone": `{"Datacenters": ["dc2"]}`} {
			q := fmt.Sprintf(`{"Name": %q, "Service": {"Service": "web", "Failover": %s}, "DNS": {"TTL": "3s"}}`, name, failover)
			if a := f.DC(1).Leader().Request("POST", "/v1/query", q); !a.OK() {
				t.Fatalf("%d %s", a.Status, a.Body)
			}
		}
		type result struct {
			Datacenter string
			Failovers  int
			DNS        struct{ TTL string }
			Nodes      []struct {
				Node struct{ Node, Datacenter string }
			}
		}
		run := func(n *Node, name, params string) (r result) {
			t.Helper()
			a := n.Request("GET", "/v1/query/"+strings.ReplaceAll(name, " ", "%20")+"/execute"+params, "")
			if err := json.Unmarshal([]byte(a.Body), &r); err != nil || !a.OK() {
				t.Fatalf("%s on %s: %d %s", name, n.Name, a.Status, a.Body)
			}
			return r
		}
		for _, n := range f.DC(1).Running() {
			for name, tries := range map[string][]int{"named": {2}, "nearest": {1, 2}, "targets": {1}} {
				r := run(n, name, "")
				if r.Datacenter != "dc3" || !slices.Contains(tries, r.Failovers) || len(r.Nodes) != 2 || r.Nodes[0].Node.Datacenter != "dc3" || r.DNS.TTL != "3s" {
					t.Errorf("%s on %s: %+v", name, n.Name, r)
				}
				if r := run(n, name, "?limit=1"); len(r.Nodes) != 1 {
					t.Errorf("%s on %s: %d instances, want 1", name, n.Name, len(r.Nodes))
				}
			}
			if r := run(n, "dc2 alone", ""); r.Datacenter != "dc2" || r.Failovers != 1 || len(r.Nodes) != 0 {
				t.Errorf("on %s: %+v", n.Name, r)
			}
		}
		if r := run(f.DC(2).Node("dc2-c1"), "named", "?dc=dc1"); r.Datacenter != "dc3" || len(r.Nodes) != 2 {
			t.Errorf("query from dc2: %+v", r)
		}
		register(1, "web", "home")
		for _, n := range f.DC(1).Running() {
			f.DC(1).Eventually("the query returns the local instance", func() bool {
				r := run(n, "named", "")
				return r.Datacenter == "dc1" && r.Failovers == 0 && len(r.Nodes) == 1
			})
		}
	})
}

// When a whole datacenter loses power, prepared queries fail over before DNS clients time out, regardless of the number of servers
// and possible relays. They fail back within two WAN gossip probes.
func TestFailoverWithinTwoProbes(t *testing.T) {
	t.Parallel()
	const probes = 2 * 5 * time.Second
	for _, servers := range []int{1, 3} {
		t.Run(fmt.Sprint(servers, " servers each"), func(t *testing.T) {
			Federate(t, 4, servers, 1, "", func(f *Federation) {
				for _, dc := range []int{2, 3} {
					body := fmt.Sprintf(`{"Node": "ext%d", "Address": "10.9.9.9", "Service": {"Service": "web", "Port": 80}}`, dc)
					if a := f.DC(dc).Leader().Request("PUT", "/v1/catalog/register", body); !a.OK() {
						t.Fatalf("%d %s", a.Status, a.Body)
					}
				}
				query := `{"Name": "q", "Service": {"Service": "web", "Failover": {"Datacenters": ["dc2", "dc3"]}}}`
				if a := f.DC(1).Leader().Request("POST", "/v1/query", query); !a.OK() {
					t.Fatalf("%d %s", a.Status, a.Body)
				}
				for _, n := range f.DC(1).Running() {
					f.DC(1).Eventually("the query returns dc2's instance", func() bool { return strings.Contains(n.Get("/v1/query/q/execute"), `"ext2"`) })
				}
				for _, n := range f.DC(2).Running() {
					f.DC(2).Cut(n)
				}
				var queries sync.WaitGroup
				var mu sync.Mutex // guards longest
				var longest time.Duration
				for _, n := range f.DC(1).Running() {
					for i := range 50 { // before, while and after the failure is detected
						queries.Go(func() {
							f.DC(1).Sleep(time.Duration(i) * 200 * time.Millisecond)
							start := time.Now()
							a := n.Request("GET", "/v1/query/q/execute", "")
							took := time.Since(start)
							mu.Lock()
							longest = max(longest, took)
							mu.Unlock()
							if !strings.Contains(a.Body, `"ext3"`) || took > 3*time.Second {
								t.Errorf("%s, %s after the failure: took %s: %d %s", n.Name, time.Duration(i)*200*time.Millisecond, took, a.Status, a.Body)
							}
						})
					}
				}
				queries.Wait()
				t.Logf("the longest query took %s", longest)
				start := time.Now()
				f.Net.HealAll()
				for _, n := range f.DC(1).Running() {
					f.DC(1).Eventually("the query fails back", func() bool { return strings.Contains(n.Get("/v1/query/q/execute"), `"ext2"`) })
				}
				if took := time.Since(start); took > probes {
					t.Errorf("failback took %s", took)
				}
			})
		})
	}
}

// Timeouts of agent/router, agent/federation and internal/view that determine how soon a silent remote server is detected.
const (
	// nextProbe is the longest gap between probes: a monitor accepts a result up to 1 s old, then sleeps for 2 s.
	nextProbe    = 3 * time.Second
	probeTimeout = 3 * time.Second
	// suspectAfter is the time from the start of an unanswered probe to the start of the relay search.
	suspectAfter  = time.Second
	searchTimeout = suspectAfter + probeTimeout
	// remoteHold is how long a blocking query outlasts the loss of its stream.
	remoteHold = 500 * time.Millisecond
	// resubscribe covers network latency and the first two retry pauses, of up to 50 ms and 100 ms.
	resubscribe = 200 * time.Millisecond
)

// A cross-datacenter blocking query moves to another server as soon as a probe of its server times out.
func TestStreamLeavesUnresponsiveServer(t *testing.T) {
	t.Parallel()
	Federate(t, 2, 3, 1, "", func(f *Federation) {
		remote := f.DC(2)
		remote.Leader().Put("k", "0")
		for i, unresponsive := range remote.Running() {
			if !unresponsive.Server {
				continue
			}
			if unresponsive == remote.Leader() {
				if a := unresponsive.Request("POST", "/v1/operator/raft/transfer-leader", ""); !a.OK() {
					t.Fatalf("%d %s", a.Status, a.Body)
				}
				remote.WaitStable()
			}
			type result struct {
				node *Node
				body string
				at   time.Time
			}
			results := make(chan result, 4)
			waiting := 0
			for _, n := range f.DC(1).Running() {
				index := n.Request("GET", "/v1/kv/k?dc=dc2", "").Header.Get("X-Consul-Index")
				waiting++
				go func() {
					body := n.Request("GET", "/v1/kv/k?raw&dc=dc2&wait=60s&index="+index, "").Body
					results <- result{n, body, time.Now()}
				}()
			}
			f.DC(1).Sleep(10 * time.Second) // nothing changes, so the streams are idle
			remote.Cut(unresponsive)
			start, value := time.Now(), fmt.Sprint("of round ", i)
			remote.Leader().Put("k", value)
			for range waiting {
				if e := <-results; e.body != value || e.at.Sub(start) > nextProbe+probeTimeout+resubscribe {
					t.Errorf("with %s unresponsive, %s read %q after %s", unresponsive.Name, e.node.Name, e.body, e.at.Sub(start))
				}
			}
			f.Net.HealAll()
			f.WaitStable()
		}
	})
}

// A blocking query to a datacenter that has lost power fails once the search for a relay has ended.
func TestBlockingQueryToLostDatacenterFails(t *testing.T) {
	t.Parallel()
	for _, servers := range []int{1, 3} {
		Federate(t, 3, servers, 1, "", func(f *Federation) {
			remote := f.DC(2)
			remote.Leader().Put("k", "v")
			results := make(chan time.Duration, len(f.DC(1).Running()))
			for round := range 4 {
				var cut time.Time
				for _, n := range f.DC(1).Running() {
					index := n.Request("GET", "/v1/kv/k?dc=dc2", "").Header.Get("X-Consul-Index")
					go func() {
						if a := n.Request("GET", "/v1/kv/k?dc=dc2&wait=5m&index="+index, ""); a.Status != 500 {
							t.Errorf("%s: %d %s", n.Name, a.Status, a.Body)
						}
						results <- time.Since(cut)
					}()
				}
				f.DC(1).Sleep(10*time.Second + time.Duration(round)*500*time.Millisecond)
				cut = time.Now()
				for _, n := range remote.Running() {
					remote.Cut(n)
				}
				for range cap(results) {
					if took := <-results; took > nextProbe+suspectAfter+searchTimeout+remoteHold+resubscribe {
						t.Errorf("%d servers, round %d: the query failed after %s", servers, round, took)
					}
				}
				f.Net.HealAll()
				f.WaitStable()
				for _, n := range f.DC(1).Running() {
					f.DC(1).Eventually("dc2 is reachable again", func() bool { return n.remoteValue(2, "k") == "v" })
				}
				f.DC(1).Sleep(10 * time.Second) // lets relaying through dc3 end, which would delay failure detection
			}
		})
	}
}

package testcluster

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"lictor/internal/test/kit/tier"
)

// watchKey starts a blocking query and waits until its stream is open.
func (n *Node) watchKey(key string) <-chan Response {
	path := "/v1/kv/" + key + "?raw"
	index := n.Request("GET", path, "").Header.Get("X-Consul-Index")
	done := make(chan Response, 1)
	go func() { done <- n.requestWithin(time.Minute, "GET", path+"&index="+index, "") }()
	n.cluster.Sleep(200 * time.Millisecond)
	return done
}

// streamCount returns the number of streams and blocking queries on a server.
func (n *Node) streamCount() (count int) {
	_, rest, _ := strings.Cut(n.Get("/v1/agent/metrics?format=prometheus"), "\nconsul_rpc_queries_blocking ")
	if _, err := fmt.Sscan(rest, &count); err != nil {
		n.cluster.Fatalf("read rpc.queries_blocking of %s: %v", n.Name, err)
	}
	return count
}

// runWithStreams starts three servers and nine clients, each with a blocking query for "key". Fixed node IDs and disabled
// coordinates make the clients' server preferences repeatable.
func runWithStreams(t *testing.T, scenario func(c *Cluster, queries map[*Node]<-chan Response)) {
	Run(t, 0, 0, "disable_coordinates = true", func(c *Cluster) {
		id := func(i int) string { return fmt.Sprintf(`node_id = "11111111-1111-1111-1111-%012d"`, i) }
		for i := range 3 {
			c.Add(fmt.Sprint("s", i+1), true, "bootstrap_expect = 3", id(i))
		}
		queries := map[*Node]<-chan Response{}
		for i := range 9 {
			queries[c.Add(fmt.Sprint("c", i+1), false, id(100+i))] = nil
		}
		c.WaitStable()
		c.Leader().Put("key", "old")
		before := map[*Node]int{}
		for _, s := range c.servers() {
			before[s] = s.streamCount()
		}
		for client := range queries {
			queries[client] = client.watchKey("key")
		}
		for s, count := range before {
			if s.streamCount() <= count {
				c.Fatalf("no client streams from %s", s.Name)
			}
		}
		scenario(c, queries)
	})
}

// expectDelivery writes the key and checks that all blocking queries return it in time.
func expectDelivery(c *Cluster, queries map[*Node]<-chan Response, limit time.Duration) {
	start := time.Now()
	c.Leader().Put("key", "new")
	for client, done := range queries {
		if a := <-done; a.Body != "new" || time.Since(start) > limit {
			c.Fatalf("blocking query on %s: %d %q after %s, limit %s", client.Name, a.Status, a.Body, time.Since(start), limit)
		}
	}
}

func TestStreamsSpreadOverServers(t *testing.T) {
	t.Parallel()
	runWithStreams(t, func(c *Cluster, queries map[*Node]<-chan Response) { expectDelivery(c, queries, 20*time.Millisecond) })
}

func TestStreamsLeaveFailedServer(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	for name, tc := range map[string]struct {
		fail         func(*Node)
		stream, read time.Duration
	}{
		"partition": {func(n *Node) { n.cluster.cutFromServers(n) }, 8 * time.Second, 3 * time.Second},
		"crash":     {(*Node).Crash, time.Second, time.Second},
		"power cut": {(*Node).Kill, 9 * time.Second, 9 * time.Second},
	} {
		t.Run(name+"/blocking query", func(t *testing.T) {
			runWithStreams(t, func(c *Cluster, queries map[*Node]<-chan Response) {
				tc.fail(c.Follower())
				expectDelivery(c, queries, tc.stream)
			})
		})
		t.Run(name+"/default read", func(t *testing.T) {
			runWithStreams(t, func(c *Cluster, queries map[*Node]<-chan Response) {
				tc.fail(c.Follower())
				c.Leader().Put("key", "new")
				var stalled time.Duration // over all reads, so a client that returns to the failed server is noticed
				for range 15 {
					start := time.Now()
					for client := range queries {
						if got, err := client.Value("key", ""); got != "new" {
							c.Fatalf("default read on %s: %q, %v", client.Name, got, err)
						}
					}
					if took := time.Since(start); took > 200*time.Millisecond {
						stalled += took
					}
					c.Sleep(time.Second)
				}
				if stalled > tc.read {
					c.Errorf("default reads stalled for %s, limit %s", stalled, tc.read)
				}
			})
		})
	}
}

package testcluster

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"
)

// hang is the duration of a write on a hung disk. It outlasts the checks of each test.
const hang = time.Minute

// blockOn starts a blocking query for the next change of a key.
func blockOn(n *Node, key, mode string) <-chan Response {
	index := n.Request("GET", "/v1/kv/"+key, "").Header.Get("X-Consul-Index")
	done := make(chan Response, 1)
	go func() {
		done <- n.requestWithin(3*hang, "GET", fmt.Sprintf("/v1/kv/%s?raw&index=%s&%s", key, index, mode), "")
	}()
	return done
}

// requireOutOfContact checks the stale reads of a stalled server that has no other server to forward them to.
func requireOutOfContact(n *Node) {
	n.cluster.Helper()
	r := n.Request("GET", "/v1/kv/key?stale", "")
	contact, err := time.ParseDuration(r.Header.Get("X-Consul-LastContact") + "ms")
	if known := r.Header.Get("X-Consul-KnownLeader"); err != nil || !r.OK() || known != "false" || contact < 5*time.Second {
		n.cluster.Errorf("stale read at %s: status %d, known leader %s, last contact %s", n.Name, r.Status, known, contact)
	}
	if r := n.Request("GET", "/v1/kv/key?raw&stale&max_stale=5s", ""); r.OK() {
		n.cluster.Errorf("%s returned %q despite max_stale", n.Name, r.Body)
	}
}

// requireStalled checks that a server reports its stall.
func requireStalled(n *Node) {
	n.cluster.Helper()
	if !strings.Contains(n.Get("/v1/agent/self"), `"stalled":"true"`) {
		n.cluster.Errorf("%s does not report the stall in /v1/agent/self", n.Name)
	}
}

func TestClientsLeaveStalledServer(t *testing.T) {
	t.Parallel()
	for name, fault := range map[string]struct {
		leader bool
		set    func(*Disk)
	}{
		"hung follower": {false, func(d *Disk) { d.SetDelay(hang) }},
		"full follower": {false, func(d *Disk) { d.SetFull(true) }},
		"hung leader":   {true, func(d *Disk) { d.SetDelay(hang) }},
	} {
		t.Run(name, func(t *testing.T) {
			Run(t, 3, 6, "", func(c *Cluster) {
				stalled, writer := c.Follower(), c.Leader()
				if fault.leader {
					stalled, writer = writer, stalled
				}
				writer.Put("key", "old")
				c.Sleep(time.Second)
				waiters := map[*Node][]<-chan Response{}
				for _, n := range c.Running() {
					if !n.Server {
						waiters[n] = []<-chan Response{blockOn(n, "key", ""), blockOn(n, "key", "stale"), blockOn(n, "key", "consistent")}
					}
				}
				own := []<-chan Response{blockOn(stalled, "key", ""), blockOn(stalled, "key", "stale")}
				watch := openWatchStream(stalled, "key=key", "")
				defer watch.cancel()
				c.Sleep(time.Second)

				fault.set(&stalled.Disk)
				go writer.Request("PUT", "/v1/kv/other", "")
				c.Sleep(12 * time.Second)
				writer.Put("key", "new")
				c.Sleep(time.Second)

				for n, queries := range waiters {
					for i, done := range queries {
						if len(done) == 0 {
							c.Errorf("blocking query %d at %s did not wake", i, n.Name)
						} else if r := <-done; r.Body != "new" {
							c.Errorf("blocking query %d at %s: %d %s", i, n.Name, r.Status, r.Body)
						}
					}
					if value, err := n.Value("key", "stale"); value != "new" {
						c.Errorf("stale read at %s: %q, %v", n.Name, value, err)
					}
				}
				for i, done := range own {
					if len(done) == 0 {
						c.Errorf("blocking query %d at the stalled server did not end", i)
					} else if r := <-done; r.Status != http.StatusInternalServerError || !strings.Contains(r.Body, "stalled") {
						c.Errorf("blocking query %d at the stalled server: %d %s", i, r.Status, r.Body)
					}
				}
				select {
				case <-watch.done:
				default:
					c.Error("the watch stream at the stalled server did not end")
				}
				if leader := stalled.Get("/v1/status/leader"); strings.Contains(leader, stalled.Addr+":") {
					c.Errorf("the stalled server names itself as the leader: %s", leader)
				}
				requireStalled(stalled)

				stalled.Disk.SetDelay(0)
				stalled.Disk.SetFull(false)
				c.Sleep(hang)
				done := blockOn(stalled, "key", "")
				c.Sleep(time.Second)
				writer.Put("key", "recovered")
				if r := <-done; r.Body != "recovered" {
					c.Errorf("blocking query after the recovery: %d %s", r.Status, r.Body)
				}
			})
		})
	}
}

func TestBlockingQueriesSurviveWithoutStall(t *testing.T) {
	t.Parallel()
	for name, setup := range map[string]struct {
		servers int
		delay   time.Duration
	}{"slow disks": {3, 4 * time.Second}, "hung single server": {1, 20 * time.Second}} {
		t.Run(name, func(t *testing.T) {
			Run(t, setup.servers, 0, "", func(c *Cluster) {
				leader := c.Leader()
				leader.Put("key", "old")
				var waiters []<-chan Response
				for _, n := range c.Running() {
					waiters = append(waiters, blockOn(n, "key", ""))
				}
				c.Sleep(15 * time.Second) // idle
				for _, n := range c.Running() {
					n.Disk.SetDelay(setup.delay)
				}
				for start := time.Now(); time.Since(start) < 20*time.Second; {
					leader.Request("PUT", "/v1/kv/other", "")
				}
				for _, n := range c.Running() {
					n.Disk.SetDelay(0)
				}
				c.Sleep(5 * time.Second)
				leader.PutWithRetry("key", "new")
				for _, done := range waiters {
					if r := <-done; r.Body != "new" {
						c.Errorf("blocking query: %d %s", r.Status, r.Body)
					}
				}
			})
		})
	}
}

// Stale reads, and so DNS, must survive a hang of shared storage.
func TestStaleReadsWhileAllServersAreStalled(t *testing.T) {
	t.Parallel()
	Run(t, 3, 1, "", func(c *Cluster) {
		client := c.Node("c1")
		client.Put("key", "old")
		c.Sleep(time.Second)
		servers := []*Node{c.Node("s1"), c.Node("s2"), c.Node("s3")}
		for _, n := range servers {
			n.Disk.SetDelay(hang)
		}
		go client.Request("PUT", "/v1/kv/other", "")
		if failed := client.countFailures(30, "GET", "/v1/kv/key?stale", http.StatusOK); failed > 0 {
			c.Errorf("%d stale reads failed", failed)
		}
		for _, n := range servers {
			if value, err := n.Value("key", "stale"); value != "old" {
				c.Errorf("stale read at %s: %q, %v", n.Name, value, err)
			}
			if strings.Contains(n.Get("/v1/agent/self"), `"stalled":"true"`) {
				requireOutOfContact(n)
			}
		}
		for _, n := range servers {
			n.Disk.SetDelay(0)
		}
		c.Sleep(hang)
	})
}

func TestNoLeaderErrorNamesStalledVoter(t *testing.T) {
	t.Parallel()
	Run(t, 3, 0, "", func(c *Cluster) {
		stalled, follower := c.Leader(), c.Follower()
		servers := c.Running()
		for _, n := range servers {
			if n != follower {
				n.Disk.SetDelay(hang)
			}
		}
		go stalled.Request("PUT", "/v1/kv/key", "")
		c.Sleep(20 * time.Second)
		want := stalled.Addr + ":8300 is reachable (stalled"
		if r := follower.Request("GET", "/v1/kv/key", ""); !strings.Contains(r.Body, want) {
			c.Errorf("got %d %s, want %q", r.Status, r.Body, want)
		}
		for _, n := range servers {
			n.Disk.SetDelay(0)
		}
		c.Sleep(hang)
	})
}

package testcluster

import (
	"encoding/json"
	"net/http"
	"strings"
	"testing"
	"time"

	"lictor/raftstore/verify"
)

// detectStall is the longest time that a server takes to notice a stall.
const detectStall = 8 * time.Second

// diskFaults are the ways in which a disk stops taking writes.
var diskFaults = map[string]func(*Disk){
	"hung": func(d *Disk) { d.SetDelay(hang) },
	"full": func(d *Disk) { d.SetFull(true) },
}

// repairDisks ends all disk faults, and waits for the writes that hang.
func (c *Cluster) repairDisks() {
	for _, n := range c.Running() {
		n.Disk.SetDelay(0)
		n.Disk.SetFull(false)
	}
	c.Sleep(hang)
}

// requireResponse sends a request, and checks that it returns the status and the text within a limit.
func (n *Node) requireResponse(limit time.Duration, request string, status int, text string) {
	n.cluster.Helper()
	method, path, _ := strings.Cut(request, " ")
	start := time.Now()
	r := n.requestWithin(hang/2, method, path, "")
	if took := time.Since(start); took > limit || r.Status != status || !strings.Contains(r.Body, text) {
		n.cluster.Errorf("%s at %s: %d %q after %s, want %d %q within %s", request, n.Name, r.Status, r.Body, took, status, text, limit)
	}
}

func TestWritesAtHungLeaderEndWithUnknownOutcome(t *testing.T) {
	t.Parallel()
	Run(t, 3, 1, "", func(c *Cluster) {
		defer c.repairDisks()
		c.Leader().Disk.SetDelay(hang)
		done := make(chan bool)
		for _, n := range c.Running() {
			go func() {
				n.requireResponse(detectStall, "PUT /v1/kv/"+n.Name, http.StatusInternalServerError, "leadership lost while committing log")
				done <- true
			}()
		}
		for range c.Running() {
			<-done
		}
		c.Sleep(2 * time.Second)
		client := c.Node("c1")
		client.Put("key", "new")
		if keys := client.Get("/v1/kv/?keys"); strings.TrimSpace(keys) != `["key"]` {
			c.Errorf("a write with an unknown outcome was retried: %s", keys)
		}
	})
}

func TestFailedCheckIsSyncedWhileLeaderDiskHangs(t *testing.T) {
	t.Parallel()
	Run(t, 3, 1, "", func(c *Cluster) {
		defer c.repairDisks()
		client, follower := c.Node("c1"), c.Follower()
		client.Request("PUT", "/v1/agent/service/register", `{"Name": "web", "Check": {"TTL": "1h", "Status": "passing"}}`)
		isPassing := func() bool { return strings.Contains(follower.Get("/v1/health/service/web?passing&stale"), `"web"`) }
		c.Eventually("the service is passing", isPassing)
		c.Leader().Disk.SetDelay(hang)
		go client.Request("PUT", "/v1/agent/check/fail/service:web", "")
		c.Sleep(12 * time.Second)
		if isPassing() {
			c.Error("the failed instance is still passing")
		}
	})
}

func TestWritesFailWhileNoFollowerCanStore(t *testing.T) {
	t.Parallel()
	for name, fault := range diskFaults {
		t.Run(name, func(t *testing.T) {
			Run(t, 3, 0, "", func(c *Cluster) {
				leader := c.Leader()
				leader.Put("key", "old")
				c.Sleep(time.Second)
				for _, n := range c.Running() {
					if n != leader {
						fault(&n.Disk)
					}
				}
				leader.requireResponse(detectStall, "PUT /v1/kv/first", http.StatusInternalServerError, "may or may not")
				leader.requireResponse(detectStall, "PUT /v1/kv/refused", http.StatusInternalServerError, "stalled: check its disk")
				leader.requireResponse(time.Second, "GET /v1/kv/key?raw", http.StatusOK, "old")
				c.Sleep(20 * time.Second)
				if strings.Contains(c.logs(), "no longer stalled") {
					c.Error("a follower reported a recovery")
				}
				c.repairDisks()
				leader.Put("key", "new")
				leader.requireResponse(time.Second, "GET /v1/kv/refused", http.StatusNotFound, "")
			})
		})
	}
}

func TestVerifyNamesStalledServer(t *testing.T) {
	t.Parallel()
	for name, fault := range diskFaults {
		t.Run(name, func(t *testing.T) {
			Run(t, 3, 0, "", func(c *Cluster) {
				defer c.repairDisks()
				stalled := c.Follower()
				fault(&stalled.Disk)
				for _, limit := range []time.Duration{detectStall, time.Second} { // the first checkpoint causes the stall
					start := time.Now()
					var report verify.Report
					r := c.Leader().Request("POST", "/v1/operator/verify", "")
					if err := json.Unmarshal([]byte(r.Body), &report); err != nil || len(report.Servers) != 3 || time.Since(start) > limit {
						c.Errorf("after %s: %d %s", time.Since(start), r.Status, r.Body)
					}
					for _, s := range report.Servers {
						if named := strings.Contains(s.Detail, "check its disk"); named != (s.Name == stalled.Name) {
							c.Errorf("%s: %s %q", s.Name, s.Status, s.Detail)
						}
					}
				}
			})
		})
	}
}

func TestReadinessRespondsQuicklyOnSlowDisk(t *testing.T) {
	t.Parallel()
	Run(t, 3, 0, "performance { raft_multiplier = 5 }", func(c *Cluster) {
		defer c.repairDisks()
		slow, leader := c.Follower(), c.Leader()
		slow.Disk.SetDelay(7 * time.Second)
		for range 20 {
			leader.Put("key", "value")
			start := time.Now()
			if r := slow.Request("GET", "/v1/agent/ready", ""); r.OK() || time.Since(start) > 2100*time.Millisecond {
				c.Errorf("after %s: %d %s", time.Since(start), r.Status, r.Body)
			}
			c.Sleep(300 * time.Millisecond)
		}
	})
}

func TestSnapshotAtHungLeaderFails(t *testing.T) {
	t.Parallel()
	Run(t, 3, 1, "", func(c *Cluster) {
		defer c.repairDisks()
		leader, client := c.Leader(), c.Node("c1")
		leader.Disk.SetDelay(hang)
		go leader.Request("PUT", "/v1/kv/key", "")
		c.Sleep(100 * time.Millisecond)
		client.requireResponse(detectStall, "GET /v1/snapshot", http.StatusInternalServerError, "stalled")
		c.Sleep(5 * time.Second)
		client.requireResponse(time.Second, "GET /v1/snapshot", http.StatusOK, "")
	})
}

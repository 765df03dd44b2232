//go:build chaos

package chaos

import (
	"context"
	"net/http"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"
)

// A live leader whose address refuses connections serves no stale default read once another leader accepts writes.
func TestChaosLeaderRefusesConnections(t *testing.T) {
	for _, fault := range []struct {
		nemesis
		proxied int
	}{{nemesis{name: "reset", begin: reset}, 0}, {nemesis{name: "proxy", begin: restartProxy}, 3}} {
		t.Run(fault.name, func(t *testing.T) {
			c := startCluster(t, workDir(t, fault.name), clusterOptions{multiplier: 5, proxied: fault.proxied})
			old := c.leader()
			if old == nil {
				t.Fatal("no leader")
			}
			if status, body, err := c.call("PUT", old.url()+"/v1/kv/counter", "0"); status != http.StatusOK {
				t.Fatalf("write: %d %s %v", status, body, err)
			}
			_, undo, err := fault.begin(c, old, nil)
			if err != nil {
				t.Fatal(err)
			}
			c.awaitFailover(t, old)
			c.checkReadsAfterWrites(t, c.others(old)[0], old)
			if err := undo(); err != nil {
				t.Fatal(err)
			}
			if err := c.ready(30 * time.Second); err != nil {
				t.Error(err)
			}
		})
	}
}

// awaitFailover waits until a follower knows another leader.
func (c *cluster) awaitFailover(t *testing.T, old *agent) {
	t.Helper()
	for start := time.Now(); time.Since(start) < 30*time.Second; time.Sleep(5 * time.Millisecond) {
		status, body, _ := c.call("GET", c.others(old)[0].url()+"/v1/status/leader?stale", "")
		if leader := strings.Trim(string(body), "\"\n"); status == http.StatusOK && leader != "" && leader != old.address+":8300" {
			t.Logf("new leader after %s", time.Since(start).Round(time.Millisecond))
			return
		}
	}
	t.Fatal("no failover")
}

// checkReadsAfterWrites increments a counter at one server and starts a default read at another after each write.
func (c *cluster) checkReadsAfterWrites(t *testing.T, writer, reader *agent) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
	defer cancel()
	var reads sync.WaitGroup
	defer reads.Wait()
	for next := 1; next <= 10; {
		if ctx.Err() != nil {
			t.Fatalf("only %d writes were acknowledged", next-1)
		}
		if status, _, _ := c.call("PUT", writer.url()+"/v1/kv/counter", strconv.Itoa(next)); status != http.StatusOK {
			continue
		}
		written := next
		next++
		reads.Go(func() {
			status, body, _ := c.call("GET", reader.url()+"/v1/kv/counter?raw", "")
			if got, _ := strconv.Atoi(string(body)); status == http.StatusOK && got < written {
				t.Errorf("stale read at %s: got %s after %d was acknowledged", reader.name, body, written)
			}
		})
	}
}

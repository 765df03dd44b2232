//go:build e2e

package chaos

import (
	"context"
	"fmt"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"lictor/internal/test/kit/proccluster"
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
			proccluster.Must(t, old.Put("counter", "0"))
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
	within(t, "a follower knows a new leader", 30*time.Second, func() error {
		r, err := c.others(old)[0].request("GET", "/v1/status/leader?stale", "")
		if leader := strings.Trim(r.Body, "\"\n"); err == nil && (leader == "" || leader == old.address+":8300") {
			err = fmt.Errorf("the leader is %q", leader)
		}
		return err
	})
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
		if writer.Put("counter", strconv.Itoa(next)) != nil {
			continue
		}
		written := next
		next++
		reads.Go(func() {
			body, err := reader.Get("counter")
			if got, _ := strconv.Atoi(body); err == nil && got < written {
				t.Errorf("stale read at %s: got %s after %d was acknowledged", reader.name, body, written)
			}
		})
	}
}

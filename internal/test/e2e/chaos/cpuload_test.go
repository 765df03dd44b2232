//go:build e2e

package chaos

import (
	"context"
	"fmt"
	"net/http"
	"os"
	"runtime"
	"strconv"
	"sync"
	"testing"
	"time"

	"lictor/internal/test/kit/proccluster"
)

// TestBusyCores saturates every core for CHAOS_BUSY (for example 10m) while clients write. The leader must not change and no write
// may fail.
func TestBusyCores(t *testing.T) {
	if os.Getenv("CHAOS_BUSY") == "" {
		t.Skip("CHAOS_BUSY is not set")
	}
	c := newCluster(t, workDir(t, "busy"))
	ctx, cancel := context.WithTimeout(t.Context(), envDuration(t, "CHAOS_BUSY", 0))
	defer cancel()
	for range runtime.NumCPU() {
		proccluster.StartProcess(t, "busy loop", proccluster.Command{Path: "sh", Args: []string{"-c", "while :; do :; done"}})
	}
	leader, term := c.leader(), c.term(t)
	if leader == nil {
		t.Fatal("no leader")
	}
	written, failed, longest := c.writeLoad(ctx)
	finalLeader, finalTerm := c.leader(), c.term(t)
	t.Logf("%d writes, %d failed, the longest took %s; elections: %d", written, failed, longest.Round(time.Millisecond), finalTerm-term)
	if finalLeader != leader || finalTerm != term || failed > 0 {
		t.Errorf("want a stable leader and no failed writes: %s led term %d, the term is now %d, %d writes failed", leader.name, term, finalTerm, failed)
	}
}

// writeLoad runs concurrent clients that write through the agents in round-robin order until ctx is done.
func (c *cluster) writeLoad(ctx context.Context) (written, failed int, longest time.Duration) {
	var mu sync.Mutex // guards the results
	var wg sync.WaitGroup
	for i := range clients {
		wg.Go(func() {
			httpClient, agents := c.network.http(10*time.Second), c.all()
			for n := 0; ctx.Err() == nil; n++ {
				o := op{Kind: put, Key: fmt.Sprintf("busy/%d", i), Value: strconv.Itoa(n)}
				start := time.Now()
				resp, _, err := sendOp(httpClient, agents[n%len(agents)], &o)
				mu.Lock()
				longest = max(longest, time.Since(start))
				if err == nil && resp.StatusCode == http.StatusOK {
					written++
				} else {
					failed++
				}
				mu.Unlock()
				time.Sleep(time.Millisecond)
			}
		})
	}
	wg.Wait()
	return written, failed, longest
}

// term returns the first server's Raft term.
func (c *cluster) term(t *testing.T) int {
	t.Helper()
	text, err := c.servers[0].stat(t.Context(), "raft", "term")
	proccluster.Must(t, err)
	term, err := strconv.Atoi(text)
	proccluster.Must(t, err)
	return term
}

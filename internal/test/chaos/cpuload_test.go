//go:build chaos

package chaos

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"runtime"
	"strconv"
	"sync"
	"syscall"
	"testing"
	"time"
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
		spin(t)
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
	for _, text := range append(c.unexpectedExits(), c.crashLogLines()...) {
		t.Error(text)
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

// spin keeps a core busy until the test ends.
func spin(t *testing.T) {
	t.Helper()
	cmd := exec.Command("sh", "-c", "while :; do :; done")
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		_ = cmd.Process.Kill()
		_ = cmd.Wait()
	})
}

// term returns the first server's Raft term.
func (c *cluster) term(t *testing.T) int {
	t.Helper()
	var self struct {
		Stats struct{ Raft map[string]string }
	}
	_, body, err := c.call("GET", c.servers[0].url()+"/v1/agent/self", "")
	if err != nil {
		t.Fatal(err)
	}
	if err := json.Unmarshal(body, &self); err != nil {
		t.Fatal(err)
	}
	term, err := strconv.Atoi(self.Stats.Raft["term"])
	if err != nil {
		t.Fatal(err)
	}
	return term
}

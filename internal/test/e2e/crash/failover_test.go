//go:build e2e

package crash

import (
	"context"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"lictor/internal/test/kit/proccluster"
)

// A failover that takes longer than slowFailover is logged. TestWritesResumePromptlyAfterCrash limits the time, with a fake clock.
const slowFailover = 2 * time.Second

// TestLeaderKillsLoseNoWrites kills and restarts the leader of three servers under load, CRASH_LEADERS times (default 200). Every
// server must have every acknowledged write.
func TestLeaderKillsLoseNoWrites(t *testing.T) {
	seed := envUint(t, "CRASH_SEED", rand.Uint64())
	t.Logf("CRASH_SEED=%d", seed)
	random := rand.New(rand.NewPCG(seed, 1))
	servers := newCluster(t)
	servers.start(t)
	w := &workload{servers: servers}
	ctx, cancel := context.WithCancel(t.Context())
	done := make(chan struct{})
	go func() { w.run(ctx); close(done) }() // stops when ctx is canceled
	var times []time.Duration
	for round := range int(envUint(t, "CRASH_LEADERS", 200)) {
		time.Sleep(time.Duration(100+random.IntN(500)) * time.Millisecond)
		leader := servers.leader(t)
		leader.Kill()
		killed := time.Now()
		times = append(times, w.waitForFailover(t, round, leader, killed))
		proccluster.Must(t, leader.Start())
		if err := leader.waitWritable(); err != nil {
			t.Fatalf("round %d: %s did not recover: %v", round, leader.Name, err)
		}
		if round%20 == 19 {
			w.verify(t, servers)
		}
		if t.Failed() {
			t.Fatalf("round %d has failed with CRASH_SEED=%d", round, seed)
		}
	}
	cancel()
	<-done
	w.verify(t, servers)
	slices.Sort(times)
	median := times[len(times)/2]
	t.Logf("%d leaders killed, %d writes in %d keys; kill to next accepted write: median %s, p90 %s, longest %s", len(times), w.sent,
		len(w.counters), median.Round(time.Millisecond), times[len(times)*9/10].Round(time.Millisecond), times[len(times)-1].Round(time.Millisecond))
}

// waitForFailover waits for the next accepted write and returns the time from the kill to its acknowledgment.
func (w *workload) waitForFailover(t *testing.T, round int, leader *server, killed time.Time) time.Duration {
	t.Helper()
	select {
	case a := <-w.nextAck():
		elapsed := a.end.Sub(killed)
		if elapsed > slowFailover {
			t.Logf("round %d: the next write is accepted %s after %s was killed", round, elapsed.Round(time.Millisecond), leader.Name)
			w.dumpLogs(t)
		}
		return elapsed
	case <-time.After(30 * time.Second):
		t.Fatalf("round %d: no write is accepted for 30 s after %s was killed", round, leader.Name)
		return 0
	}
}

// dumpLogs prints the servers' logs. Set CRASH_LOG=DEBUG to see more than warnings and errors.
func (w *workload) dumpLogs(t *testing.T) {
	t.Helper()
	for _, s := range w.servers {
		t.Logf("%s: %s", s.Name, s.LatestLog())
	}
}

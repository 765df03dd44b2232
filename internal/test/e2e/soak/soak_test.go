//go:build e2e

package soak

import (
	"context"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/hashicorp/consul/api"

	"lictor/internal/test/kit/proccluster"
)

// A run holds the state of one soak test.
type run struct {
	t      *testing.T
	dir    string
	start  time.Time
	agents []*agent // the last one is the client agent

	mu         sync.Mutex // guards the fields below
	counts     map[string]int
	writes     []write
	samples    []sample
	violations []string
	leaderSeen time.Duration // when the latest leader was first seen; negative during a failover
	term       uint64        // highest term reported by any server
	events     *os.File
}

func (r *run) elapsed() time.Duration { return time.Since(r.start) }

func (r *run) count(name string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.counts[name]++
}

func (r *run) recordWrite(w write) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.writes = append(r.writes, w)
}

// leaderSince returns when the latest leader was first seen, or the current offset during a failover.
func (r *run) leaderSince() time.Duration {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.leaderSeen < 0 {
		return r.elapsed()
	}
	return r.leaderSeen
}

func (r *run) setLeaderSince(at time.Duration) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.leaderSeen = at
}

// watchElections detects elections that no kill caused, such as after the machine stalls.
func (r *run) watchElections(ctx context.Context) {
	for ; ctx.Err() == nil; sleep(ctx, 500*time.Millisecond) {
		for _, a := range r.agents {
			if term := a.term(); a.server && r.observeTerm(term) {
				r.logEvent(fmt.Sprintf("term %d reported by %s", term, a.Name))
			}
		}
	}
}

// observeTerm records term and reports whether it is new. The leader of a new term is assumed to start now.
func (r *run) observeTerm(term uint64) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	if term <= r.term {
		return false
	}
	r.term = term
	r.counts["terms"]++
	if r.leaderSeen >= 0 {
		r.leaderSeen = r.elapsed()
	}
	return true
}

// logEvent appends a line to events.log.
func (r *run) logEvent(text string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	fmt.Fprintf(r.events, "%s %9s %s\n", time.Now().Format("15:04:05.000"), r.elapsed().Round(time.Millisecond), text)
}

// reportViolation records a violation, which ends the run at the next once-a-minute check.
func (r *run) reportViolation(text string) {
	r.logEvent("VIOLATION " + text)
	r.mu.Lock()
	defer r.mu.Unlock()
	r.violations = append(r.violations, text)
}

// envDuration parses the environment variable name, or returns fallback if it is unset.
func envDuration(t *testing.T, name string, fallback time.Duration) time.Duration {
	t.Helper()
	text := os.Getenv(name)
	if text == "" {
		return fallback
	}
	d, err := time.ParseDuration(text)
	if err != nil {
		t.Fatalf("%s: %v", name, err)
	}
	return d
}

// newRun creates a run with a directory under SOAK_DIR. The directory is kept if the test fails.
func newRun(t *testing.T) *run {
	t.Helper()
	dir, err := os.MkdirTemp(os.Getenv("SOAK_DIR"), "lictor-soak-")
	if err != nil {
		t.Fatal(err)
	}
	t.Logf("history, logs and data are in %s", dir)
	events, err := os.Create(filepath.Join(dir, "events.log"))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		_ = events.Close()
		if t.Failed() {
			t.Logf("history, logs and data are kept in %s", dir)
		} else if err := os.RemoveAll(dir); err != nil {
			t.Error(err)
		}
	})
	return &run{t: t, dir: dir, start: time.Now(), counts: map[string]int{}, events: events, agents: newAgents(t, dir)}
}

// TestSoak runs for SOAK_TIME (default 1h) and kills the leader every SOAK_KILL (default 1m).
func TestSoak(t *testing.T) {
	length, killInterval := envDuration(t, "SOAK_TIME", time.Hour), envDuration(t, "SOAK_KILL", time.Minute)
	r := newRun(t)
	for _, a := range r.agents {
		proccluster.Must(t, a.Start())
	}
	if r.waitForWrite(t.Context(), time.Minute) < 0 {
		t.Fatal("cluster accepted no write within a minute")
	}
	r.start = time.Now()
	ctx, cancel := context.WithTimeout(t.Context(), length)
	defer cancel()
	var wg sync.WaitGroup
	r.startLoad(ctx, &wg)
	wg.Go(func() { r.killLeaders(ctx, killInterval) })
	wg.Go(func() { r.watchElections(ctx) })
	r.monitor(ctx)
	cancel()
	r.finish(&wg)
}

// startLoad starts all clients. They stop when ctx is canceled.
func (r *run) startLoad(ctx context.Context, wg *sync.WaitGroup) {
	for i := range renewedSessions {
		wg.Go(func() { r.renewSession(ctx, rand.New(rand.NewPCG(1, uint64(i)))) })
	}
	for range abandonedSessions {
		wg.Go(func() { r.abandonSessions(ctx) })
	}
	for i := range mutexes + semaphores {
		n, c := contenders, contender{run: r, lock: fmt.Sprintf("locks/%02d", i)}
		if i >= mutexes {
			n, c.limit = contenders+1, semaphoreLimit
		}
		for j := range n {
			c := c
			c.name, c.agent = fmt.Sprintf("%s/%d", c.lock, j), r.agents[len(r.agents)-1]
			if j == 0 {
				c.agent = r.agents[i%len(r.agents)]
			}
			c.random = rand.New(rand.NewPCG(uint64(i), uint64(j)))
			wg.Go(func() {
				sleep(ctx, c.jitter(3*time.Second))
				c.contend(ctx)
			})
		}
	}
}

// waitForWrite waits until a write through the client agent succeeds and returns the time taken, or -1 on timeout or cancellation.
func (r *run) waitForWrite(ctx context.Context, timeout time.Duration) time.Duration {
	client := r.agents[len(r.agents)-1].client
	for start := time.Now(); time.Since(start) < timeout && ctx.Err() == nil; sleep(ctx, 20*time.Millisecond) {
		if _, err := client.KV().Put(&api.KVPair{Key: "settled"}, nil); err == nil {
			return time.Since(start)
		}
	}
	return -1
}

// killLeaders kills and restarts the leader until ctx is canceled. A failover cut short by the end of the run is not a violation.
func (r *run) killLeaders(ctx context.Context, interval time.Duration) {
	for sleep(ctx, interval/2); ctx.Err() == nil; sleep(ctx, interval) {
		for _, a := range r.agents {
			if !a.isLeader() {
				continue
			}
			r.setLeaderSince(-1)
			a.Kill()
			gap := r.waitForWrite(ctx, 30*time.Second)
			r.setLeaderSince(r.elapsed())
			r.logEvent(fmt.Sprintf("killed %s, writes resumed after %s", a.Name, gap.Round(time.Millisecond)))
			if gap < 0 && ctx.Err() == nil {
				r.reportViolation("no write was accepted within 30 s after the leader was killed")
			}
			r.count("leaders killed")
			r.mu.Lock()
			r.counts["longest write outage (ms)"] = max(r.counts["longest write outage (ms)"], int(gap.Milliseconds()))
			r.mu.Unlock()
			sleep(ctx, 5*time.Second)
			if err := a.Start(); err != nil {
				r.reportViolation(err.Error())
			}
			break
		}
	}
}

// monitor logs resource usage and checks the history every minute, until ctx is canceled or it finds a violation.
func (r *run) monitor(ctx context.Context) {
	prevCPU := selfCPUSeconds()
	for last := r.elapsed(); ctx.Err() == nil; {
		if sleep(ctx, time.Minute); ctx.Err() != nil {
			return // the clients are stopping, so a sample would be misleading
		}
		now := r.elapsed()
		report := r.sampleUsage(now - last)
		used := selfCPUSeconds()
		report = append(report, fmt.Sprintf("harness: %.2f of a core", (used-prevCPU)/(now-last).Seconds()))
		prevCPU, last = used, now
		r.t.Logf("%s\n%s", now.Round(time.Second), strings.Join(append(report, r.summary()), "\n"))
		if r.hasViolations() {
			return
		}
	}
}

// sampleUsage records a sample of each agent and returns one report line for each.
func (r *run) sampleUsage(elapsed time.Duration) (report []string) {
	for _, a := range r.agents {
		values, cores, age := a.usage(elapsed)
		if err := a.Err(); err != nil {
			r.reportViolation(err.Error())
		}
		name := a.Name
		if a.isLeader() {
			name += " (leader)" // a leader uses more, so its samples form a separate series
		}
		text := fmt.Sprintf("%s: %.2f of a core", name, cores)
		for _, m := range metrics {
			text += fmt.Sprintf(", %.0f %s", values[m.name], m.name)
		}
		report = append(report, text+fmt.Sprintf(", age %s", age.Round(time.Second)))
		r.mu.Lock()
		r.samples = append(r.samples, sample{Process: name, At: r.elapsed(), Age: age, Values: values})
		r.mu.Unlock()
	}
	return report
}

// selfCPUSeconds returns the CPU time used by the test process.
func selfCPUSeconds() float64 {
	var u syscall.Rusage
	if err := syscall.Getrusage(syscall.RUSAGE_SELF, &u); err != nil {
		return 0
	}
	return time.Duration(u.Utime.Nano() + u.Stime.Nano()).Seconds()
}

func (r *run) summary() string {
	r.mu.Lock()
	defer r.mu.Unlock()
	var parts []string
	for _, name := range sortedKeys(r.counts) {
		parts = append(parts, fmt.Sprintf("%s %d", name, r.counts[name]))
	}
	return strings.Join(parts, ", ")
}

// hasViolations reports whether any invariant has been violated so far.
func (r *run) hasViolations() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return len(r.violations) > 0 || len(checkHistory(r.writes)) > 0
}

// finish stops the agents and clients, reports all violations and saves the history.
func (r *run) finish(wg *sync.WaitGroup) {
	for _, a := range r.agents {
		a.Kill() // also unblocks pending requests
	}
	wg.Wait()
	r.mu.Lock()
	defer r.mu.Unlock()
	trends, leaks := checkGrowth(r.samples, min(20*time.Minute, r.elapsed()/3))
	r.t.Logf("resource trends after warm-up:\n%s", strings.Join(trends, "\n"))
	r.t.Logf("%s: %d sessions renewed, %d writes checked, %d violations", r.elapsed().Round(time.Second), renewedSessions, len(r.writes), len(r.violations))
	violations := append(append(r.violations, checkHistory(r.writes)...), leaks...)
	for _, text := range violations[:min(20, len(violations))] {
		r.t.Error(text)
	}
	if len(violations) > 20 {
		r.t.Errorf("and %d more: see events.log", len(violations)-20)
	}
	if r.counts["writes"] < 100 {
		r.t.Errorf("only %d writes succeeded, want at least 100", r.counts["writes"])
	}
	for name, value := range map[string]any{"writes.json": r.writes, "samples.json": r.samples} {
		text, err := json.Marshal(value)
		if err != nil {
			r.t.Error(err)
		}
		if err := os.WriteFile(filepath.Join(r.dir, name), text, 0o600); err != nil {
			r.t.Error(err)
		}
	}
}

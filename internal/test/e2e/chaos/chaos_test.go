//go:build e2e

package chaos

import (
	"context"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/anishathalye/porcupine"
)

// envDuration parses an environment variable as a duration. It returns fallback if the variable is unset.
func envDuration(t *testing.T, variable string, fallback time.Duration) time.Duration {
	t.Helper()
	text := os.Getenv(variable)
	if text == "" {
		return fallback
	}
	d, err := time.ParseDuration(text)
	if err != nil {
		t.Fatalf("%s: %v", variable, err)
	}
	return d
}

func envSeed(t *testing.T) uint64 {
	t.Helper()
	text := os.Getenv("CHAOS_SEED")
	if text == "" {
		return rand.Uint64()
	}
	seed, err := strconv.ParseUint(text, 10, 64)
	if err != nil {
		t.Fatalf("CHAOS_SEED: %v", err)
	}
	return seed
}

// workDir creates a directory under $CHAOS_DIR or the system's temporary directory. It is removed unless the test fails.
func workDir(t *testing.T, name string) string {
	t.Helper()
	dir, err := os.MkdirTemp(os.Getenv("CHAOS_DIR"), "lictor-"+name+"-")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if t.Failed() {
			t.Logf("history, logs and data are in %s", dir)
		} else if err := os.RemoveAll(dir); err != nil {
			t.Error(err)
		}
	})
	return dir
}

// TestChaos runs KV and lock clients for CHAOS_TIME (default 5m) while injecting faults chosen by CHAOS_SEED (default random), then
// checks the clients' histories.
func TestChaos(t *testing.T) {
	seed := envSeed(t)
	t.Logf("CHAOS_SEED=%d", seed)
	dir := workDir(t, fmt.Sprintf("chaos-%d", seed))
	c := startCluster(t, dir, clusterOptions{multiplier: 1, proxied: 2})
	ctx, cancel := context.WithTimeout(t.Context(), envDuration(t, "CHAOS_TIME", 5*time.Minute))
	defer cancel()
	l := &workload{c: c, start: time.Now()}
	injected := make(chan []injectedFault, 1)
	go func() { injected <- injectFaults(ctx, c, rand.New(rand.NewPCG(seed, 0)), l.elapsed) }() // exits when ctx is done
	locks := &lockWorkload{workload: l, t: t}
	locksDone := make(chan struct{})
	go func() { locks.run(ctx, seed); close(locksDone) }() // exits when ctx is done
	h := l.run(ctx, seed)
	faults := <-injected
	healed := time.Now()
	if err := c.ready(20 * time.Second); err != nil {
		t.Errorf("cluster did not recover after all faults were undone: %v", err)
	}
	t.Logf("every agent accepted a write %s after the last fault was undone", time.Since(healed).Round(time.Millisecond))
	<-locksDone
	h = append(h, l.finalReads(h)...).sorted()
	report(t, dir, h, faults)
	reportLocks(t, dir, locks)
	for _, d := range faults {
		if d.Error != "" {
			t.Errorf("%s: %s", d.Description, d.Error)
		}
	}
}

// report checks a history and saves it in dir, along with the injected faults and a visualization of each linearizability
// violation.
func report(t *testing.T, dir string, h history, injected []injectedFault) {
	t.Helper()
	start := time.Now()
	violations, excused := checkHistory(h, pausesOf(injected))
	t.Logf("%d keys, checked in %s; %d of them had stale default reads excused by a leader pause", len(h.byKey()),
		time.Since(start).Round(time.Millisecond), excused)
	t.Log(summary(h, injected))
	for i, v := range violations {
		t.Error(v)
		if v.info == nil {
			continue
		}
		if err := porcupine.VisualizePath(model, *v.info, filepath.Join(dir, fmt.Sprintf("violation-%d.html", i))); err != nil {
			t.Error(err)
		}
	}
	known, unknown := countOutcome(h, completed), countOutcome(h, indeterminate)
	if known < 10*(unknown+1) {
		t.Errorf("too few operations completed for a meaningful check: %d total, %d completed", len(h), known)
	}
	text, err := json.MarshalIndent(injected, "", "  ")
	if err != nil {
		t.Error(err)
	}
	if err := os.WriteFile(filepath.Join(dir, "nemesis.json"), text, 0o600); err != nil {
		t.Error(err)
	}
	if err := h.save(filepath.Join(dir, "history.json")); err != nil {
		t.Error(err)
	}
}

// reportLocks is like report for the lock history.
func reportLocks(t *testing.T, dir string, s *lockWorkload) {
	t.Helper()
	start := time.Now()
	violations := checkLocks(s.ops)
	counts := map[string]int{}
	for _, o := range s.ops {
		counts[fmt.Sprintf("%s %t", o.Kind, o.Granted)]++
	}
	t.Logf("locks: %v, checked in %s; lictor lock was paused %d times and lost its lock %d times", counts,
		time.Since(start).Round(time.Millisecond), s.pauses, s.lost)
	for i, v := range violations {
		t.Error(v)
		if v.info == nil {
			continue
		}
		if err := porcupine.VisualizePath(lockModel, *v.info, filepath.Join(dir, fmt.Sprintf("lock-violation-%d.html", i))); err != nil {
			t.Error(err)
		}
	}
	if counts["put true"] < 50 {
		t.Error("too few writes under locks for a meaningful check")
	}
	if err := saveLocks(filepath.Join(dir, "locks.json"), s.ops); err != nil {
		t.Error(err)
	}
}

func countOutcome(h history, outcome string) (n int) {
	for _, o := range h {
		if o.Outcome == outcome {
			n++
		}
	}
	return n
}

var addressPattern = regexp.MustCompile(`"http[^"]*"|\[?[0-9a-f]*[.:][0-9a-f.:]+\]?:\d+`)

// normalizeError replaces URLs and addresses in an error message so that similar errors can be grouped.
func normalizeError(note string) string {
	return addressPattern.ReplaceAllString(strings.TrimSpace(note), "…")
}

// summary counts operations by kind and outcome, and injected faults by kind.
func summary(h history, injected []injectedFault) string {
	counts := map[string]int{}
	for _, o := range h {
		name := strings.TrimSpace(o.Kind+" "+o.Mode) + " " + o.Outcome
		counts[name]++
		if o.Outcome != completed {
			counts[name+": "+normalizeError(o.Note)]++
		}
	}
	for _, d := range injected {
		counts["fault: "+strings.Fields(d.Description)[0]]++
	}
	var lines []string
	for name, n := range counts {
		lines = append(lines, fmt.Sprintf("%6d %s", n, name))
	}
	slices.SortFunc(lines, func(a, b string) int { return strings.Compare(a[7:], b[7:]) })
	return fmt.Sprintf("%d operations, %d faults:\n%s", len(h), len(injected), strings.Join(lines, "\n"))
}

//go:build bench

package overload

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"regexp"
	"slices"
	"strconv"
	"testing"
	"time"

	"lictor/internal/test/kit/proccluster"
)

// maxSlowdown limits the ratio of p99 latency under attack to the baseline. maxGrowthMiB limits the growth of the server's resident
// memory after an attack.
const (
	maxSlowdown  = 2.0
	maxGrowthMiB = 64
)

// TestOverload measures each attack whose "attack port" name matches SIEGE_RUN (default all). It runs SIEGE_ROUNDS rounds (default
// 3), each with a baseline phase and an attack phase of SIEGE_TIME (default 4s). It fails if a probe fails, or if latency or memory
// grows too much.
func TestOverload(t *testing.T) {
	rounds, err := strconv.Atoi(cmp.Or(os.Getenv("SIEGE_ROUNDS"), "3"))
	if err != nil {
		t.Fatalf("SIEGE_ROUNDS: %v", err)
	}
	phase, err := time.ParseDuration(cmp.Or(os.Getenv("SIEGE_TIME"), "4s"))
	if err != nil {
		t.Fatalf("SIEGE_TIME: %v", err)
	}
	filter, err := regexp.Compile(os.Getenv("SIEGE_RUN"))
	if err != nil {
		t.Fatalf("SIEGE_RUN: %v", err)
	}
	server, client := startAgents(t)
	h := &harness{t, phase, server, newProbes(server, client)}
	for _, a := range attacksOn(server) {
		if filter.MatchString(a.Name + " " + a.Port) {
			h.measure(a, rounds)
		}
	}
}

type harness struct {
	*testing.T
	phase  time.Duration
	server *proccluster.Agent
	probes map[string]func() error
}

// measure logs and checks the effect of an attack on the probes and the server.
func (h *harness) measure(a *attack, rounds int) {
	baseline, attacked, recovery := newProbeResults(), newProbeResults(), newProbeResults()
	before, during := h.server.Usage(), proccluster.Usage{}
	var attackCPU, baselineCPU time.Duration
	for range rounds {
		startCPU := h.server.Usage().CPU
		h.runPhase(baseline)
		baselineCPU += h.server.Usage().CPU - startCPU
		stop := h.startAttacker(a)
		startCPU = h.server.Usage().CPU
		h.runPhase(attacked)
		now := h.server.Usage()
		stop()
		attackCPU += now.CPU - startCPU
		during.Memory, during.Files = max(during.Memory, now.Memory), max(during.Files, now.Files)
	}
	h.runPhase(recovery) // gives the server time to release the attack's resources
	after := h.server.Usage()
	total := time.Duration(rounds) * h.phase
	slowdown := func(probes ...string) float64 {
		return float64(attacked.quantile(.99, probes...)) / float64(max(baseline.quantile(.99, probes...), 1))
	}
	name := a.Name + " " + a.Port + "/" + a.Network
	line := fmt.Sprintf("%-27s", name)
	for _, q := range []float64{.5, .9, .99} {
		line += fmt.Sprintf("p%.0f %.2f -> %.2f ms, ", 100*q, ms(baseline.quantile(q)), ms(attacked.quantile(q)))
	}
	line += fmt.Sprintf("slowdown x%.2f (", slowdown())
	for _, probe := range slices.Sorted(maps.Keys(h.probes)) {
		line += fmt.Sprintf("%s x%.2f ", probe, slowdown(probe))
	}
	h.Logf("%s), CPU %3.0f%% -> %3.0f%%, memory %.0f, %.0f, %.0f MiB, files %d, %d, %d", line, percent(baselineCPU, total), percent(attackCPU, total),
		before.Memory, during.Memory, after.Memory, before.Files, during.Files, after.Files)
	for when, t := range map[string]*probeResults{"in the baseline": baseline, "under attack": attacked, "after the attack": recovery} {
		if len(t.failed) > 0 {
			h.Errorf("%s: %d requests failed %s; first error: %v", name, len(t.failed), when, t.failed[0])
		}
	}
	if f := slowdown(); f > maxSlowdown {
		h.Errorf("%s: p99 latency is %.2f times the baseline", name, f)
	}
	if after.Memory > before.Memory+maxGrowthMiB {
		h.Errorf("%s: server memory grew from %.0f to %.0f MiB", name, before.Memory, after.Memory)
	}
}

func ms(d time.Duration) float64 { return float64(d) / float64(time.Millisecond) }

func percent(part, total time.Duration) float64 { return 100 * float64(part) / float64(total) }

func (h *harness) runPhase(results *probeResults) {
	ctx, cancel := context.WithTimeout(h.Context(), h.phase)
	defer cancel()
	results.collect(ctx, h.probes)
}

// startAttacker starts the attacker subprocess and returns a function that stops it.
func (h *harness) startAttacker(a *attack) (stop func()) {
	h.Helper()
	text, err := json.Marshal(a)
	if err != nil {
		h.Fatal(err)
	}
	attacker := proccluster.StartProcess(h, "attacker", proccluster.Command{
		Wrapper: []string{"nice", "-n", "19"}, Path: os.Args[0], Args: []string{"-test.run=^TestAttacker$", "-test.timeout=0"},
		Env: proccluster.Environ("SIEGE_ATTACK="+string(text), "GOMAXPROCS=1"),
	})
	time.Sleep(500 * time.Millisecond) // let the attack ramp up
	return attacker.Kill
}

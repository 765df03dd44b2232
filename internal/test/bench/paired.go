//go:build linux

package main

import (
	"encoding/json"
	"fmt"
	"math"
	"math/rand/v2"
	"os"
	"regexp"
	"slices"
	"sync/atomic"
	"text/tabwriter"
	"time"

	"golang.org/x/sys/unix"
)

// warmTurns open the connections and fill the caches.
const warmTurns = 5

// A comparison keeps a deployment of each binary running, and gives them the same work in turns of a fraction of
// a second. A change in the machine's speed therefore affects both alike.
type comparison struct {
	options
	workload string
	turns    int
	match    *regexp.Regexp
	figures  []*figure
}

// A pair holds one value for each binary. Lower is better.
type pair [2]float64

type figure struct {
	name, unit string
	samples    []pair
}

func (c *comparison) run(bins [2]string, rounds int) error {
	switch c.workload {
	case "production":
		return inPairs(bins, rounds, func(bin string, do func(*deployment) error) error { return withDeployment(bin, c.options, do) }, c.round)
	case "envoy":
		return inPairs(bins, rounds, func(bin string, do func(*mesh) error) error { return withMesh(bin, c.options, do) }, c.envoyRound)
	}
	return fmt.Errorf("unknown paired workload %q", c.workload)
}

// inPairs deploys both binaries for each round, and alternates which of them starts first.
func inPairs[D any](bins [2]string, rounds int, deploy func(bin string, do func(D) error) error, measure func([2]D) error) error {
	for round := range rounds {
		first := round % 2
		err := deploy(bins[first], func(a D) error {
			return deploy(bins[1-first], func(b D) error {
				var sides [2]D
				sides[first], sides[1-first] = a, b
				return measure(sides)
			})
		})
		if err != nil {
			return err
		}
	}
	return nil
}

func (c *comparison) round(sides [2]*deployment) error {
	each := func(value func(*deployment) float64) pair { return pair{value(sides[0]), value(sides[1])} }
	idle := each(func(d *deployment) float64 { return idleCores(d.cpu) })
	clientIdle := each(func(d *deployment) float64 { return idleCores(d.clientCPU) })
	for i, op := range sides[0].operations {
		if !c.match.MatchString(op.name) {
			continue
		}
		count := max(op.turn*c.clients/64, op.turn/8)
		var latencies [2][]time.Duration
		for turn := -warmTurns; turn < c.turns; turn++ {
			var elapsed pair
			before, clientBefore := each((*deployment).cpu), each((*deployment).clientCPU)
			for _, side := range rand.Perm(2) {
				begin := time.Now()
				took, err := sides[side].operations[i].repeat(count, c.clients)
				if err != nil {
					return fmt.Errorf("%s with %s: %w", op.name, sides[side].client.Path, err)
				}
				elapsed[side] = float64(time.Since(begin).Microseconds()) / float64(count)
				if turn >= 0 {
					latencies[side] = append(latencies[side], took...)
				}
			}
			// Work that outlasts a turn, such as a collection, counts. Idling during the other's turn does not.
			spent := func(before, after, idle pair) (cpu pair) {
				for side := range cpu {
					cpu[side] = (after[side]-before[side])/float64(count) - idle[side]*elapsed[1-side]
				}
				return cpu
			}
			if turn >= 0 {
				c.add(op.name+" cpu", "us/op", spent(before, each((*deployment).cpu), idle))
				c.add(op.name+" client cpu", "us/op", spent(clientBefore, each((*deployment).clientCPU), clientIdle))
				c.add(op.name+" time", "us/op", elapsed)
			}
		}
		c.add(op.name+" p99", "us", pair{p99Micros(latencies[0]), p99Micros(latencies[1])})
	}
	c.add("leader memory", "MiB", each(func(d *deployment) float64 { return d.leader.rss() }))
	c.add("leader anonymous memory", "MiB", each(func(d *deployment) float64 { return d.leader.Usage().AnonymousMemory }))
	c.add("client memory", "MiB", each(func(d *deployment) float64 { return d.client.rss() }))
	c.add("client anonymous memory", "MiB", each(func(d *deployment) float64 { return d.client.Usage().AnonymousMemory }))
	return nil
}

// cpu is the time in microseconds that all agents have spent so far.
func (d *deployment) cpu() float64 { return agentsCPU(d.agents) }

func (d *deployment) clientCPU() float64 { return processCPU(d.client.PID()) }

func agentsCPU(agents []*agent) (micros float64) {
	for _, a := range agents {
		micros += processCPU(a.PID())
	}
	return micros
}

// processCPU is the time in microseconds that a process has spent so far. The 10 ms ticks of agent.cpu are too coarse for a turn.
func processCPU(pid int) float64 {
	var t unix.Timespec
	clock := int32(^pid<<3 | 2)      // as clock_getcpuclockid(3) computes it
	_ = unix.ClockGettime(clock, &t) // a process that has exited is reported when it is stopped
	return float64(t.Nano() / 1000)
}

// idleCores is the share of a core that cpu grows by without requests.
func idleCores(cpu func() float64) float64 {
	var shares []float64
	for range 5 {
		begin, before := time.Now(), cpu()
		time.Sleep(300 * time.Millisecond)
		shares = append(shares, (cpu()-before)/float64(time.Since(begin).Microseconds()))
	}
	return median(shares)
}

func p99Micros(latencies []time.Duration) float64 {
	slices.Sort(latencies)
	return float64(latencies[len(latencies)*99/100].Microseconds())
}

// repeat runs the operation count times, and returns the latencies.
func (op operation) repeat(count, clients int) (took []time.Duration, first error) {
	took = make([]time.Duration, count)
	var started atomic.Int64
	results := make(chan error)
	for client := range clients {
		go func() {
			var err error
			for n := started.Add(1); err == nil && n <= int64(count); n = started.Add(1) {
				begin := time.Now()
				err = op.do(client, rand.IntN(applications))
				took[n-1] = time.Since(begin)
			}
			results <- err
		}()
	}
	for range clients {
		if err := <-results; first == nil {
			first = err
		}
	}
	return took, first
}

func (c *comparison) add(name, unit string, sample pair) {
	i := slices.IndexFunc(c.figures, func(f *figure) bool { return f.name == name })
	if i < 0 {
		i = len(c.figures)
		c.figures = append(c.figures, &figure{name: name, unit: unit})
	}
	c.figures[i].samples = append(c.figures[i].samples, sample)
}

// summary returns the means, how many times better the first is, and twice the standard error of that ratio.
func (f *figure) summary() (mean pair, ratio, margin float64) {
	n := float64(len(f.samples))
	for _, s := range f.samples {
		mean[0] += s[0] / n
		mean[1] += s[1] / n
	}
	ratio = mean[1] / mean[0]
	// Collections make single turns uneven, but recur regularly, so the error comes from blocks of turns.
	blocks := make([]float64, min(10, len(f.samples)))
	for i, s := range f.samples {
		blocks[i*len(blocks)/len(f.samples)] += s[1] - ratio*s[0]
	}
	var squares float64
	for _, b := range blocks {
		squares += b * b
	}
	k := float64(len(blocks))
	return mean, ratio, 2 * math.Sqrt(squares*k/max(k-1, 1)) / (n * mean[0])
}

func (c *comparison) print(asJSON bool) error {
	var rows []map[string]any
	table := tabwriter.NewWriter(os.Stdout, 0, 4, 2, ' ', 0)
	fmt.Fprintln(table, "figure\tA\tB\tunit\tA better by")
	for _, f := range c.figures {
		mean, ratio, margin := f.summary()
		rows = append(rows, map[string]any{"workload": c.workload, "figure": f.name, "unit": f.unit,
			"value": mean[0], "vs": mean[1], "ratio": ratio, "margin": margin})
		better := fmt.Sprintf("%.2fx", ratio)
		if len(f.samples) > 1 {
			better += fmt.Sprintf(" ±%.2f", margin)
		}
		fmt.Fprintf(table, "%s\t%s\t%s\t%s\t%s\n", f.name, number(mean[0]), number(mean[1]), f.unit, better)
	}
	if asJSON {
		return json.NewEncoder(os.Stdout).Encode(rows)
	}
	return table.Flush()
}

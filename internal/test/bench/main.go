//go:build linux

// Command bench measures a Consul-compatible agent from the outside: it starts the
// binary with a Consul-style JSON config on loopback, drives it over HTTP and
// DNS, and prints what each operation cost. Given a second binary, it runs both
// in turn inside the same minutes and prints the ratio, so that the comparison
// holds while the machine's speed drifts.
//
//	go run ./internal/test/bench -bin bin/lictor
//	go run ./internal/test/bench -bin bin/lictor -vs /usr/bin/consul
//	go run ./internal/test/bench -bin bin/lictor -run 'kv|dns' -seconds 5
//
// Figures: ops/s and latency as the client saw them, and the CPU time that the
// server processes spent per operation, which is the steadier figure when the
// load generator shares the cores with the server.
package main

import (
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"log"
	"os"
	"path/filepath"
	"regexp"
	"sort"
	"strings"
	"text/tabwriter"
	"time"
)

// A result is one figure of one workload. Better says which way is better.
type result struct {
	Workload string  `json:"workload"`
	Figure   string  `json:"figure"`
	Value    float64 `json:"value"`
	Unit     string  `json:"unit"`
	Better   string  `json:"better"` // "higher" or "lower"
}

type report []result

func (r *report) add(workload, figure string, v float64, unit, better string) {
	*r = append(*r, result{workload, figure, v, unit, better})
}

func main() {
	log.SetFlags(0)
	var (
		bin     = flag.String("bin", "./bin/lictor", "agent binary to measure")
		vs      = flag.String("vs", "", "second agent binary, measured in turn with the first")
		run     = flag.String("run", ".", "regexp of workloads to run")
		seconds = flag.Float64("seconds", 4, "length of each closed-loop measurement")
		rounds  = flag.Int("rounds", 3, "rounds; with -vs the binaries alternate, and medians are shown")
		clients = flag.Int("clients", 64, "concurrent connections of closed-loop workloads")
		http2   = flag.Bool("http2", false, "use HTTP/2 in production, as Go's api package does over TLS")
		asJSON  = flag.Bool("json", false, "print JSON instead of a table")
		turns   = flag.Int("paired", 0, "run a workload on -bin and -vs at once, in this many short turns; -run picks operations")
		paired  = flag.String("workload", "production", "workload of -paired: production or envoy")
		list    = flag.Bool("list", false, "list the workloads")
		extra   = flag.String("config", "", "JSON object merged into every agent's config")
	)
	flag.Parse()
	if *list {
		for _, w := range workloads {
			fmt.Printf("%-16s %s\n", w.name, w.doc)
		}
		return
	}
	for _, path := range []*string{bin, vs} { // some commands run in another directory
		if abs, err := filepath.Abs(*path); err == nil && strings.ContainsRune(*path, filepath.Separator) {
			*path = abs
		}
	}
	match := regexp.MustCompile(*run)
	opts := options{dur: time.Duration(*seconds * float64(time.Second)), clients: *clients, http2: *http2}
	if *extra != "" {
		if err := json.Unmarshal([]byte(*extra), &opts.extra); err != nil {
			log.Fatalf("-config: %v", err)
		}
	}
	if *turns > 0 {
		if *vs == "" {
			log.Fatal("-paired needs -vs")
		}
		c := comparison{options: opts, workload: *paired, turns: *turns, match: match}
		if err := errors.Join(c.run([2]string{*bin, *vs}, *rounds), c.print(*asJSON)); err != nil {
			log.Fatal(err)
		}
		return
	}

	bins := []string{*bin}
	if *vs != "" {
		bins = append(bins, *vs)
	}
	values := make([]map[string][]float64, len(bins))
	for i := range values {
		values[i] = map[string][]float64{}
	}
	var order []result
	seen := map[string]bool{}
	for _, w := range workloads {
		if !match.MatchString(w.name) {
			continue
		}
		for round := 0; round < *rounds; round++ {
			for i, b := range bins {
				var rep report
				if err := w.run(b, opts, &rep); err != nil {
					log.Printf("%s with %s: %v", w.name, b, err)
					continue
				}
				for _, r := range rep {
					k := r.Workload + "\t" + r.Figure
					if !seen[k] {
						seen[k] = true
						order = append(order, r)
					}
					values[i][k] = append(values[i][k], r.Value)
				}
			}
		}
	}
	if *asJSON {
		type row struct {
			result
			Vs    float64 `json:"vs,omitempty"`
			Ratio float64 `json:"ratio,omitempty"`
		}
		var rows []row
		for _, r := range order {
			k := r.Workload + "\t" + r.Figure
			r.Value = median(values[0][k])
			x := row{result: r}
			if len(bins) > 1 {
				x.Vs = median(values[1][k])
				x.Ratio = ratio(r, x.Vs)
			}
			rows = append(rows, x)
		}
		enc := json.NewEncoder(os.Stdout)
		enc.SetIndent("", "  ")
		if err := enc.Encode(rows); err != nil {
			log.Fatal(err)
		}
		return
	}
	tw := tabwriter.NewWriter(os.Stdout, 0, 4, 2, ' ', 0)
	if len(bins) > 1 {
		fmt.Fprintln(tw, "workload\tfigure\tA\tB\tunit\tA better by")
	} else {
		fmt.Fprintln(tw, "workload\tfigure\tvalue\tunit")
	}
	for _, r := range order {
		k := r.Workload + "\t" + r.Figure
		a := median(values[0][k])
		if len(bins) == 1 {
			fmt.Fprintf(tw, "%s\t%s\t%s\t%s\n", r.Workload, r.Figure, number(a), r.Unit)
			continue
		}
		b := median(values[1][k])
		r.Value = a
		fmt.Fprintf(tw, "%s\t%s\t%s\t%s\t%s\t%.2fx\n", r.Workload, r.Figure, number(a), number(b), r.Unit, ratio(r, b))
	}
	tw.Flush()
}

// ratio says how many times better r is than the other value.
func ratio(r result, other float64) float64 {
	if r.Better == "lower" {
		if r.Value == 0 {
			return 0
		}
		return other / r.Value
	}
	if other == 0 {
		return 0
	}
	return r.Value / other
}

func median(v []float64) float64 {
	if len(v) == 0 {
		return 0
	}
	s := append([]float64(nil), v...)
	sort.Float64s(s)
	return s[len(s)/2]
}

func number(v float64) string {
	switch {
	case v >= 100:
		return fmt.Sprintf("%.0f", v)
	case v >= 10:
		return fmt.Sprintf("%.1f", v)
	default:
		return fmt.Sprintf("%.2f", v)
	}
}

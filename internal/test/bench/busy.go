//go:build linux

package main

import (
	"context"
	"fmt"
	"log"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"lictor/internal/test/kit/scanload"
)

const (
	busyNodes         = 2000
	busyWorkers       = 150
	bystanderInterval = 10 * time.Millisecond
	bystanderTimeout  = 5 * time.Second
)

// busyApplication measures a bystander on the leader of three servers, alone and beside workers that scan the catalog there.
// It first tries few workers, because a release without a fair queue has its best throughput with those.
func busyApplication(bin string, o options, r *report) error {
	servers, err := cluster(bin, o)
	if err != nil {
		return err
	}
	for _, a := range servers {
		defer a.stop()
	}
	a, err := leader(servers)
	if err != nil {
		return err
	}
	catalog, err := scanload.Register(a.API, busyNodes)
	if err != nil {
		return err
	}
	runBystander(a, o.dur).report(r, "idle")
	best := 0.0
	for _, workers := range []int{1, 2, 4, 16, busyWorkers} {
		stop := catalog.Start(a.API, workers)
		if workers == busyWorkers {
			runBystander(a, 2*o.dur).report(r, "loaded")
		} else {
			runBystander(a, o.dur/2) // takes the same share of the CPU in each step
		}
		scans := stop()
		if scans.Failed > 0 {
			log.Printf("%s with %d workers: %d scans failed, first: %v", bin, workers, scans.Failed, scans.FirstError)
		}
		r.add("busy", fmt.Sprintf("scans, %d workers", workers), scans.Rate(), "op/s", "higher")
		best = max(best, scans.Rate())
	}
	r.add("busy", "scans, best", best, "op/s", "higher")
	return nil
}

// bystanderStats holds the latencies of all requests, including the failed ones.
type bystanderStats struct {
	reads, writes []time.Duration
	failed        atomic.Int64
}

// runBystander reads and writes a key on a fixed schedule, so that a slow response does not hide the following ones.
func runBystander(a *agent, d time.Duration) *bystanderStats {
	n := max(1, int(d/bystanderInterval))
	stats := &bystanderStats{reads: make([]time.Duration, n), writes: make([]time.Duration, n)}
	send := func(method, body string) time.Duration {
		ctx, cancel := context.WithTimeout(context.Background(), bystanderTimeout)
		defer cancel()
		start := time.Now()
		if _, err := a.Do(ctx, method, "/v1/kv/ready", body); err != nil {
			stats.failed.Add(1)
		}
		return time.Since(start)
	}
	var requests sync.WaitGroup
	begin := time.Now()
	for i := range n {
		time.Sleep(time.Until(begin.Add(time.Duration(i) * bystanderInterval)))
		requests.Go(func() { stats.reads[i] = send("GET", "") })
		requests.Go(func() { stats.writes[i] = send("PUT", fmt.Sprint(i)) })
	}
	requests.Wait()
	return stats
}

func (s *bystanderStats) report(r *report, phase string) {
	p99 := func(latencies []time.Duration) float64 {
		slices.Sort(latencies)
		return 1000 * latencies[len(latencies)*99/100].Seconds()
	}
	r.add("busy", "bystander read p99 "+phase, p99(s.reads), "ms", "lower")
	r.add("busy", "bystander write p99 "+phase, p99(s.writes), "ms", "lower")
	r.add("busy", "bystander failures "+phase, float64(s.failed.Load()), "requests", "lower")
}

//go:build bench && linux

package fleet

import (
	"cmp"
	"os"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"lictor/agent/router"
	"lictor/internal/rpc"
	"lictor/internal/test/kit/proccluster"
)

// workers is the number of concurrent requests during setup.
const workers = 64

func BenchmarkFleet(b *testing.B) {
	agents, rate, seconds := setting(b, "FLEET_AGENTS", 5000, agentsPerPrefix), setting(b, "FLEET_RATE", 100, 1), setting(b, "FLEET_SECONDS", 30, 1)
	servers, w := startCluster(b, 3, ""), newWorkload(b, agents)
	var received atomic.Int64
	subscribers := connect(b, servers, w, &received)
	b.ReportMetric(float64(received.Swap(0))/(1<<20), "initial-MiB")

	defer servers[0].startProfile(b)()
	reportUsage, start := measureUsage(b, servers), time.Now()
	reportLatency(b, "write-", w.run(b, servers, rate, seconds))
	delays := awaitDeliveries(b, subscribers)
	elapsed := time.Since(start).Seconds()
	reportUsage(elapsed)
	b.ReportMetric(float64(len(delays))/elapsed, "deliveries/s")
	b.ReportMetric(float64(received.Load())/float64(len(delays)), "B/delivery")
	b.ReportMetric(float64(received.Load())/(1<<20)/elapsed, "MiB/s")
	reportLatency(b, "delivery-", delays)
	b.ReportMetric(0, "ns/op")
	verify(b, servers[0], newPool(b, dialCounting(&received)), subscribers)
}

// awaitDeliveries waits until the subscribers have all writes, and returns the delays.
func awaitDeliveries(b *testing.B, subscribers []*subscriber) (delays []time.Duration) {
	for _, s := range subscribers {
		proccluster.Eventually(b, "a subscriber has all writes", func() error {
			more, err := s.latencies()
			delays = append(delays, more...)
			return err
		})
	}
	return delays
}

func reportLatency(b *testing.B, prefix string, delays []time.Duration) {
	slices.Sort(delays)
	for unit, percent := range map[string]int{"p50-ms": 50, "p99-ms": 99, "max-ms": 100} {
		b.ReportMetric(delays[(len(delays)-1)*percent/100].Seconds()*1000, prefix+unit)
	}
}

// connect loads the data set and subscribes the agents, spread evenly over the servers.
func connect(b *testing.B, servers []*server, w *workload, received *atomic.Int64) []*subscriber {
	tokens, subscribers := w.load(b, servers[0]), w.subscribers()
	start := time.Now()
	parallel(b, len(tokens), func(agent int) error {
		pool := newPool(b, dialCounting(received))
		for _, s := range subscribers[agent*subscriptions:][:subscriptions] {
			if err := s.subscribe(pool, servers[agent%len(servers)], tokens[agent]); err != nil {
				return err
			}
		}
		return nil
	})
	b.ReportMetric(time.Since(start).Seconds(), "subscribe-s")
	return subscribers
}

// measureUsage returns a function that reports each process's CPU use since this call, and its peak memory.
func measureUsage(b *testing.B, servers []*server) func(seconds float64) {
	pids, before := map[string]int{"agents": os.Getpid()}, map[string]float64{}
	for _, s := range servers {
		pids[s.Name] = s.PID()
	}
	for name, pid := range pids {
		before[name] = cpuSeconds(b, pid)
	}
	return func(seconds float64) {
		for name, pid := range pids {
			b.ReportMetric((cpuSeconds(b, pid)-before[name])/seconds, name+"-cores")
			b.ReportMetric(peakMiB(b, pid), name+"-peak-MiB")
		}
	}
}

// verify compares the rows that each subscriber built from deltas with a full read by the management token.
func verify(b *testing.B, from *server, pool *rpc.Pool, subscribers []*subscriber) {
	want := map[*topic]*version{}
	for _, s := range subscribers {
		t := s.topic
		if want[t] == nil {
			message, err := pool.Call(b.Context(), from.target, rpc.Header{Token: managementToken}, router.FetchMethod, t.request)
			check(b, err)
			want[t], _, err = t.apply(t.empty, message)
			check(b, err)
		}
		s.mu.Lock()
		got, err := s.current, s.err
		s.mu.Unlock()
		check(b, err)
		if got.rows.Len() != t.rows || !got.rows.Equal(want[t].rows) {
			b.Fatalf("a subscriber of %s differs from a full read; it has %d of %d rows", t.name, got.rows.Len(), t.rows)
		}
	}
}

func setting(b *testing.B, name string, fallback, minimum int) int {
	n, err := strconv.Atoi(cmp.Or(os.Getenv(name), strconv.Itoa(fallback)))
	if err != nil || n < minimum {
		b.Fatalf("%s=%q: must be an integer of at least %d", name, os.Getenv(name), minimum)
	}
	return n
}

// parallel calls do for 0 to n-1 and stops the benchmark on an error.
func parallel(b *testing.B, n int, do func(int) error) {
	b.Helper()
	var group sync.WaitGroup
	errs := make([]error, workers)
	for worker := range workers {
		group.Go(func() {
			for i := worker; i < n && errs[worker] == nil; i += workers {
				errs[worker] = do(i)
			}
		})
	}
	group.Wait()
	check(b, cmp.Or(errs...))
}

func check(b *testing.B, err error) {
	if err != nil {
		b.Helper()
		b.Fatal(err)
	}
}

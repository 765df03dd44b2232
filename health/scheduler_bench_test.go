//go:build unix

package health

import (
	"context"
	"fmt"
	"runtime"
	"syscall"
	"testing"
	"time"

	"lictor/catalog"
)

const idleChecks = 10_000

// idleScheduler returns a Scheduler with idleChecks no-op checks at the given interval.
func idleScheduler(tb testing.TB, interval time.Duration) *Scheduler {
	s := New(Config{})
	tb.Cleanup(s.Stop)
	d := &catalog.CheckDefinition{Interval: catalog.Duration(interval)}
	noop := periodic(func(environment, *catalog.CheckDefinition) (prober, error) {
		return probeFunc(func(context.Context) result { return passing("") }), nil
	})
	for i := range idleChecks {
		if err := s.add(Check{ID: fmt.Sprint(i), Definition: d, Report: func(string, string) {}}, noop); err != nil {
			tb.Fatal(err)
		}
	}
	return s
}

func TestIdleChecksHaveNoGoroutines(t *testing.T) {
	before := runtime.NumGoroutine()
	idleScheduler(t, time.Hour)
	if more := runtime.NumGoroutine() - before; more > 10 {
		t.Errorf("%d checks have %d goroutines", idleChecks, more)
	}
}

// cpu is the processor time that this process has used.
func cpu() time.Duration {
	var u syscall.Rusage
	syscall.Getrusage(syscall.RUSAGE_SELF, &u)
	return time.Duration(u.Utime.Nano() + u.Stime.Nano())
}

// BenchmarkIdle reports the share of a core that 10,000 no-op checks use. An iteration takes one second.
func BenchmarkIdle(b *testing.B) {
	for _, interval := range []time.Duration{10 * time.Second, time.Second} {
		b.Run(interval.String(), func(b *testing.B) {
			idleScheduler(b, interval)
			runtime.GC()
			b.ResetTimer()
			used := cpu()
			for range b.N {
				time.Sleep(time.Second)
			}
			b.ReportMetric(float64(cpu()-used)/float64(b.Elapsed())*100, "%core")
		})
	}
}

// BenchmarkAdd measures the time and memory to register a check.
func BenchmarkAdd(b *testing.B) {
	s := New(Config{})
	defer s.Stop()
	d := &catalog.CheckDefinition{HTTP: "http://127.0.0.1/", Interval: catalog.Duration(time.Hour)}
	b.ReportAllocs()
	i := 0
	for b.Loop() {
		if err := s.Add(Check{ID: fmt.Sprint(i), Definition: d}); err != nil {
			b.Fatal(err)
		}
		i++
	}
}

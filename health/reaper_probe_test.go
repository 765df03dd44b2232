package health

import (
	"context"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"lictor/catalog"
	"lictor/internal/foundation/retry"
)

func TestProbeBeforeDeregistration(t *testing.T) {
	const second = time.Second
	for _, tt := range []struct {
		name                     string
		interval, after, minimum time.Duration
		successes                int
		results                  string // f fails, h fails after 4 s, p passes, s passes after 2 s, w warns; the last one repeats
		want                     string // when the probes of the first 29 s start
	}{
		{"one failure", 10 * second, 5 * second, 0, 0, "fp", "0s 4s 14s 24s"},
		{"dead", 10 * second, 5 * second, 0, 0, "f", "0s 4s reap:5s"},
		{"hung", 10 * second, 5 * second, 0, 0, "fh", "0s 4s reap:8s"},
		{"slow first success", 10 * second, 5 * second, 0, 0, "fs", "0s 4s 16s 28s"},
		{"regular probe across the deadline", 10 * second, 11 * second, 0, 0, "fs", "0s 10s 22s"},
		{"hung at every deadline", second, 2 * second, 0, 0, "h", "0s 5s reap:9s"},
		{"slow success below the threshold", 10 * second, 5 * second, 0, 3, "fsf", "0s 4s 16s reap:16s"},
		{"each countdown", 10 * second, 5 * second, 0, 0, "fpfp", "0s 4s 14s 18s 28s"},
		{"equal to the interval", 10 * second, 10 * second, 0, 0, "fp", "0s 9s 19s"},
		{"several intervals", 10 * second, 25 * second, 0, 0, "f", "0s 10s 20s 24s reap:25s"},
		{"regular probe in time", 10 * second, 10500 * time.Millisecond, 0, 0, "f", "0s 10s reap:10.5s"},
		{"timeout just before the deadline", 10 * second, 14500 * time.Millisecond, 0, 0, "fhp", "0s 10s 14s 24s"},
		{"short interval", second, 2900 * time.Millisecond, 0, 0, "f", "0s 1s 2s reap:2.9s"},
		{"shortest countdown", 10 * second, 1, 0, 0, "f", "0s 500ms reap:1s"},
		{"slow target", 10 * second, 8 * second, 0, 0, "sfs", "0s 12s 19s"},
		{"timely probe after a slow success", 10 * second, 11 * second, 0, 0, "sfp", "0s 12s 22s"},
		{"minimum", 10 * second, 5 * second, time.Minute, 0, "f", "0s 10s 20s"},
		{"no deregistration", 10 * second, 0, 0, 0, "f", "0s 10s 20s"},
		{"below the threshold", 10 * second, 5 * second, 0, 3, "fwp", "0s 4s 14s 24s"},
		{"relapse after the deadline", 10 * second, 5 * second, 0, 3, "fpf", "0s 4s 14s reap:14s"},
		{"relapse before the deadline", 10 * second, 25 * second, 0, 3, "fpf", "0s 10s 20s 24s reap:25s"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var events recorder
				var s *Scheduler
				start, n := time.Now(), 0
				s = New(Config{MaxFirstDelay: 1, DeregisterMin: tt.minimum, Reap: func(_, id string) {
					events.report("reap", time.Since(start).String())
					s.Remove(id)
				}})
				defer s.Stop()
				d := &catalog.CheckDefinition{Interval: catalog.Duration(tt.interval), SuccessBeforePassing: tt.successes,
					DeregisterCriticalServiceAfter: catalog.Duration(tt.after)}
				run(t, s, Check{ID: "c", ServiceID: "web", Definition: d}, func(ctx context.Context) result {
					events.report("probe", time.Since(start).String())
					n++
					return scriptedResult(ctx, tt.results[min(n, len(tt.results))-1])
				})
				time.Sleep(29*second - 1)
				if got := strings.NewReplacer("probe: ", "", ": ", ":").Replace(strings.Join(events.take(), " ")); got != tt.want {
					t.Errorf("got %s, want %s", got, tt.want)
				}
			})
		})
	}
}

// If Reap leaves the check in place, it is called again after a full period, and not after each failed probe.
func TestDelayedDeregistrationKeepsItsPeriod(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var events recorder
		start := time.Now()
		s := New(Config{MaxFirstDelay: 1, Reap: func(_, _ string) { events.report("reap", time.Since(start).String()) }})
		defer s.Stop()
		d := &catalog.CheckDefinition{Interval: catalog.Duration(time.Second), DeregisterCriticalServiceAfter: catalog.Duration(12 * time.Second)}
		run(t, s, Check{ID: "c", ServiceID: "web", Definition: d}, func(ctx context.Context) result { return scriptedResult(ctx, 'h') })
		time.Sleep(40 * time.Second)
		events.expect(t, "reap: 19s", "reap: 34s")
	})
}

func scriptedResult(ctx context.Context, kind byte) result {
	switch kind {
	case 'h':
		retry.Sleep(ctx, 4*time.Second)
		return critical("")
	case 'f':
		return critical("")
	case 'w':
		return warning("")
	case 's':
		retry.Sleep(ctx, 2*time.Second)
	}
	return passing("")
}

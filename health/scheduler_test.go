package health

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"lictor/catalog"
	"lictor/internal/foundation/retry"
	"lictor/internal/test/kit/tier"
)

// probeFunc adapts a function to the prober interface.
type probeFunc func(ctx context.Context) result

func (p probeFunc) probe(ctx context.Context) result { return p(ctx) }

// run adds a periodic check that calls p, by default every second.
func run(t *testing.T, s *Scheduler, c Check, p probeFunc) {
	t.Helper()
	if c.Definition == nil {
		c.Definition = &catalog.CheckDefinition{Interval: catalog.Duration(time.Second)}
	}
	err := s.add(c, periodic(func(environment, *catalog.CheckDefinition) (prober, error) { return p, nil }))
	if err != nil {
		t.Fatal(err)
	}
}

// A recorder collects reports.
type recorder struct {
	mu    sync.Mutex
	lines []string
}

func (j *recorder) report(status, output string) {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.lines = append(j.lines, status+": "+output)
}

// take returns and clears the collected reports.
func (j *recorder) take() []string {
	synctest.Wait()
	j.mu.Lock()
	defer j.mu.Unlock()
	lines := j.lines
	j.lines = nil
	return lines
}

func (j *recorder) expect(t *testing.T, want ...string) {
	t.Helper()
	if got := j.take(); !slices.Equal(got, want) {
		t.Errorf("reported %q, want %q", got, want)
	}
}

func TestRunsAtIntervals(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := New(Config{})
		defer s.Stop()
		var j recorder
		n := 0
		run(t, s, Check{ID: "c", Report: j.report}, func(context.Context) result { n++; return passing(fmt.Sprint(n)) })
		time.Sleep(time.Second)
		j.expect(t, "passing: 1")
		time.Sleep(2 * time.Second)
		j.expect(t, "passing: 2", "passing: 3")
		s.Remove("c")
		time.Sleep(time.Hour)
		j.expect(t)
	})
}

func TestFirstRunsAreStaggered(t *testing.T) {
	tenths := map[time.Duration]int{}
	synctest.Test(t, func(t *testing.T) {
		s := New(Config{})
		defer s.Stop()
		start := time.Now()
		var mu sync.Mutex
		d := &catalog.CheckDefinition{Interval: catalog.Duration(10 * time.Second)}
		for i := range 1000 {
			run(t, s, Check{ID: fmt.Sprint(i), Definition: d}, func(context.Context) result {
				mu.Lock()
				defer mu.Unlock()
				tenths[time.Since(start)/time.Second]++
				return passing("")
			})
		}
		time.Sleep(10*time.Second - time.Nanosecond)
		synctest.Wait()
		mu.Lock()
		defer mu.Unlock()
		total := 0
		for i := range time.Duration(10) {
			total += tenths[i]
		}
		if total != 1000 || len(tenths) == 1 {
			t.Errorf("%d of 1000 checks ran in the first interval, in %d of its seconds", total, len(tenths))
		}
	})
	t.Run("evenly", func(t *testing.T) {
		tier.Long(t)
		for i := range time.Duration(10) {
			if n := tenths[i]; n < 50 || n > 150 {
				t.Errorf("%d of 1000 checks ran in second %d, want about 100", n, i)
			}
		}
	})
}

func TestShortIntervalIsRaised(t *testing.T) {
	if got := interval(&catalog.CheckDefinition{Interval: 1}); got != time.Second {
		t.Errorf("got %s", got)
	}
}

func TestNeverOverlapsItself(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := New(Config{})
		defer s.Stop()
		running, runs := 0, 0
		run(t, s, Check{ID: "slow"}, func(ctx context.Context) result {
			running++
			runs++
			if running > 1 {
				t.Error("the check overlaps itself")
			}
			_ = retry.Sleep(ctx, 5*time.Second)
			running--
			return passing("")
		})
		time.Sleep(time.Minute)
		synctest.Wait()
		if runs < 9 || runs > 11 {
			t.Errorf("%d runs in a minute, want one in six seconds", runs)
		}
	})
}

func TestConcurrentRunsAreBounded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := New(Config{MaxConcurrent: 3})
		defer s.Stop()
		var mu sync.Mutex
		running, peak, runs := 0, 0, map[int]int{}
		for i := range 10 {
			run(t, s, Check{ID: fmt.Sprint(i)}, func(ctx context.Context) result {
				mu.Lock()
				running++
				runs[i]++
				peak = max(peak, running)
				mu.Unlock()
				_ = retry.Sleep(ctx, time.Second)
				mu.Lock()
				running--
				mu.Unlock()
				return passing("")
			})
		}
		time.Sleep(time.Minute)
		synctest.Wait()
		mu.Lock()
		defer mu.Unlock()
		if peak != 3 {
			t.Errorf("%d checks ran at once, want 3", peak)
		}
		for i := range 10 {
			if runs[i] < 14 {
				t.Errorf("check %d ran %d times in a minute, want a fair share", i, runs[i])
			}
		}
	})
}

func TestRemoveEndsARun(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := New(Config{})
		defer s.Stop()
		var j recorder
		ended := false
		run(t, s, Check{ID: "c", Report: j.report}, func(ctx context.Context) result {
			<-ctx.Done()
			ended = true
			return passing("too late")
		})
		time.Sleep(time.Second)
		s.Remove("c")
		synctest.Wait()
		if !ended {
			t.Error("the run was not canceled")
		}
		j.expect(t)
	})
}

func TestRemovedWhileQueued(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := New(Config{MaxConcurrent: 1})
		defer s.Stop()
		free := make(chan struct{})
		run(t, s, Check{ID: "first"}, func(context.Context) result { <-free; return passing("") })
		time.Sleep(time.Second)
		var j recorder
		run(t, s, Check{ID: "gone", Report: j.report}, func(context.Context) result { return passing("gone") })
		run(t, s, Check{ID: "stays", Report: j.report}, func(context.Context) result { return passing("stays") })
		time.Sleep(time.Second)
		j.expect(t)
		s.Remove("gone")
		close(free)
		j.expect(t, "passing: stays")
	})
}

func TestAddReplaces(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := New(Config{})
		defer s.Stop()
		var j recorder
		run(t, s, Check{ID: "c", Report: j.report}, func(context.Context) result { return passing("old") })
		time.Sleep(time.Second)
		j.expect(t, "passing: old")
		run(t, s, Check{ID: "c", Report: j.report}, func(context.Context) result { return passing("new") })
		time.Sleep(time.Second)
		j.expect(t, "passing: new")
	})
}

func TestThresholdsDelayReports(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := New(Config{})
		defer s.Stop()
		var j recorder
		d := &catalog.CheckDefinition{Interval: catalog.Duration(time.Second), SuccessBeforePassing: 2, FailuresBeforeWarning: 2, FailuresBeforeCritical: 3}
		results := []result{passing("1"), passing("2"), critical("3"), critical("4"), critical("5"), passing("6"), passing("7")}
		n := 0
		run(t, s, Check{ID: "c", Definition: d, Report: j.report}, func(context.Context) result {
			n++
			return results[min(n, len(results))-1]
		})
		time.Sleep(7 * time.Second)
		j.expect(t, "passing: 2", "warning: 4", "critical: 5", "passing: 7")
	})
}

func TestStopWaits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := New(Config{MaxConcurrent: 1})
		var j recorder
		finished := 0
		for i := range 3 {
			run(t, s, Check{ID: fmt.Sprint(i), Report: j.report}, func(ctx context.Context) result {
				<-ctx.Done()
				time.Sleep(time.Minute)
				finished++
				return passing("late")
			})
		}
		time.Sleep(time.Second)
		s.Stop()
		if finished != 1 {
			t.Errorf("%d runs had ended when Stop returned, want 1", finished)
		}
		s.Stop()
		run(t, s, Check{ID: "late", Report: j.report}, func(context.Context) result { return passing("late") })
		time.Sleep(time.Hour)
		j.expect(t)
	})
}

func TestAddRefuses(t *testing.T) {
	s := New(Config{})
	defer s.Stop()
	if err := s.Add(Check{ID: "c", Definition: &catalog.CheckDefinition{}}); err == nil {
		t.Error("a check without a type is accepted")
	}
	if err := s.Add(Check{ID: "c", Definition: &catalog.CheckDefinition{AliasNode: "n"}}); err == nil {
		t.Error("an alias is accepted without a source")
	}
	wrong := errors.New("wrong")
	err := s.add(Check{ID: "c", Definition: &catalog.CheckDefinition{}}, func(*Scheduler, *entry) error { return wrong })
	if !errors.Is(err, wrong) || len(s.checks) != 0 {
		t.Errorf("got %v and %d checks", err, len(s.checks))
	}
}

// Checks often share a target, whose listen backlog or rate limit a burst would exceed in every interval.
func TestChecksDoNotRunInBursts(t *testing.T) {
	for name, conf := range map[string]Config{"agent": {}, "external": {MaxFirstDelay: 3 * time.Second}} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				const checks, interval, backlog = 200, 10 * time.Second, 5
				s := New(conf)
				defer s.Stop()
				var connections, refused atomic.Int32
				for n := range checks {
					run(t, s, Check{ID: fmt.Sprint(n), Definition: &catalog.CheckDefinition{Interval: catalog.Duration(interval)}}, func(context.Context) result {
						if connections.Add(1) > backlog {
							refused.Add(1)
						}
						defer connections.Add(-1)
						time.Sleep(10 * time.Microsecond)
						return passing("")
					})
				}
				time.Sleep(4 * interval)
				if n := refused.Load(); n > 0 {
					t.Errorf("%d probes exceeded the target's backlog", n)
				}
			})
		})
	}
}

package health

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"lictor/catalog"
	"lictor/internal/test/kit/tier"
)

// rarely is an interval much longer than any test.
const rarely = catalog.Duration(24 * time.Hour)

// afterTest delays a check's first regular run by at least a fifth of rarely, unless the test calls RunNow. Without it, that run can
// come at any time of the first interval.
var afterTest = Resume{Within: time.Duration(rarely)}

// newCheck returns a check that asks for an extra probe.
func newCheck(id string, j *recorder) Check {
	return Check{ID: id, ServiceID: "web", ExtraProbe: true, Resume: afterTest, Report: j.report, Definition: &catalog.CheckDefinition{Interval: rarely}}
}

func TestExtraProbePasses(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := New(Config{})
		defer s.Stop()
		var j recorder
		c := newCheck("c", &j)
		c.Definition.TCP = "redis://user:secret@db"
		run(t, s, c, func(context.Context) result { return passing(c.Definition.TCP) })
		time.Sleep(time.Second)
		j.expect(t, "passing: redis://user:xxxxx@db")
		time.Sleep(time.Hour)
		j.expect(t)
	})
}

func TestWhichChecksGetExtraProbe(t *testing.T) {
	for name, tt := range map[string]struct {
		def    catalog.CheckDefinition
		status string
		want   bool
	}{
		"http":          {def: catalog.CheckDefinition{HTTP: "http://web/"}, want: true},
		"tcp":           {def: catalog.CheckDefinition{TCP: "web:1"}, want: true},
		"udp":           {def: catalog.CheckDefinition{UDP: "web:1"}, want: true},
		"grpc":          {def: catalog.CheckDefinition{GRPC: "web:1"}, want: true},
		"h2ping":        {def: catalog.CheckDefinition{H2PING: "web:1"}, want: true},
		"one success":   {def: catalog.CheckDefinition{TCP: "web:1", SuccessBeforePassing: 1}, want: true},
		"two successes": {def: catalog.CheckDefinition{TCP: "web:1", SuccessBeforePassing: 2}},
		"passing":       {def: catalog.CheckDefinition{TCP: "web:1"}, status: catalog.Passing},
		"warning":       {def: catalog.CheckDefinition{TCP: "web:1"}, status: catalog.Warning},
		"script":        {def: catalog.CheckDefinition{ScriptArgs: []string{"true"}}},
		"docker":        {def: catalog.CheckDefinition{ScriptArgs: []string{"true"}, DockerContainerID: "web"}},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := New(Config{HoldProbes: true})
				defer s.Stop()
				tt.def.Interval = rarely
				if err := s.Add(Check{ID: "c", Definition: &tt.def, Status: tt.status, ExtraProbe: true, Resume: afterTest}); err != nil {
					t.Fatal(err)
				}
				var probed atomic.Bool
				s.checks["c"].prober = probeFunc(func(context.Context) result { probed.Store(true); return passing("") })
				s.StartProbes()
				time.Sleep(time.Minute)
				if probed.Load() != tt.want {
					t.Errorf("probed: %t, want %t", probed.Load(), tt.want)
				}
			})
		})
	}
}

func TestFailedExtraProbeLeavesNoTrace(t *testing.T) {
	for _, first := range []result{failed(errors.New("refused")), warning("busy")} {
		synctest.Test(t, func(t *testing.T) {
			var j recorder
			var log bytes.Buffer
			var probes atomic.Int32
			s := New(Config{Log: slog.New(slog.NewTextHandler(&log, nil)), Reap: func(_, id string) { j.report("reap", id) }})
			defer s.Stop()
			c := newCheck("c", &j)
			c.ReportOutput = func(output string) { j.report("output", output) }
			c.Definition.DeregisterCriticalServiceAfter = catalog.Duration(time.Minute)
			run(t, s, c, func(context.Context) result {
				if probes.Add(1) == 1 {
					return first
				}
				return critical("down")
			})
			time.Sleep(time.Hour)
			j.expect(t)
			if probes.Load() != 1 || log.Len() != 0 {
				t.Errorf("%d probes, and the log has %q", probes.Load(), &log)
			}
			s.RunNow("c")
			time.Sleep(time.Minute - time.Millisecond)
			j.expect(t, "critical: down", "critical: down") // the second is the probe before the deadline
			time.Sleep(time.Millisecond)
			j.expect(t, "reap: c")
			if !bytes.Contains(log.Bytes(), []byte("check failed for the first time")) {
				t.Errorf("the first regular failure is not in the log: %q", &log)
			}
		})
	}
}

func TestFailureThresholdAppliesAfterExtraProbe(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := New(Config{})
		defer s.Stop()
		var j recorder
		var down atomic.Bool
		c := newCheck("c", &j)
		c.Definition.FailuresBeforeCritical = 2
		run(t, s, c, func(context.Context) result {
			if down.Swap(true) {
				return critical("down")
			}
			return passing("up")
		})
		time.Sleep(time.Second)
		j.expect(t, "passing: up")
		s.RunNow("c")
		j.expect(t)
		s.RunNow("c")
		j.expect(t, "critical: down")
	})
}

// The extra probe passes when it is canceled, as a UDP probe does.
func TestLateExtraProbeIsDropped(t *testing.T) {
	hang := func(ctx context.Context) result { <-ctx.Done(); return passing("late") }
	for name, end := range map[string]func(*testing.T, *Scheduler){
		"regular run":  func(_ *testing.T, s *Scheduler) { s.RunNow("c") }, // which hangs too
		"removal":      func(_ *testing.T, s *Scheduler) { s.Remove("c") },
		"replacement":  func(t *testing.T, s *Scheduler) { run(t, s, Check{ID: "c"}, hang) },
		"probes ended": func(_ *testing.T, s *Scheduler) { s.StopProbes() },
		"stop":         func(_ *testing.T, s *Scheduler) { s.Stop() },
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := New(Config{})
				defer s.Stop()
				var j recorder
				run(t, s, newCheck("c", &j), hang)
				time.Sleep(time.Second)
				if len(s.extraSlots) != 1 {
					t.Fatal("the extra probe is not running")
				}
				end(t, s)
				j.expect(t)
				if len(s.extraSlots) != 0 {
					t.Error("the extra probe still has its slot")
				}
			})
		})
	}
}

func TestRegularRunBesideHangingExtraProbe(t *testing.T) {
	hanging, released := make(chan struct{}), make(chan struct{})
	var requests atomic.Int32
	server := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		if requests.Add(1) == 1 {
			close(hanging)
			<-r.Context().Done()
			close(released)
		}
	}))
	defer server.Close()
	s := New(Config{MaxConcurrent: 1})
	defer s.Stop()
	statuses := make(chan string, 2)
	d := &catalog.CheckDefinition{HTTP: server.URL, Interval: rarely, Timeout: catalog.Duration(time.Hour)}
	report := func(status, _ string) { statuses <- status }
	if err := s.Add(Check{ID: "c", Definition: d, ExtraProbe: true, Resume: afterTest, Report: report}); err != nil {
		t.Fatal(err)
	}
	<-hanging
	s.RunNow("c")
	if status := <-statuses; status != catalog.Passing {
		t.Errorf("the regular run was %s", status)
	}
	<-released
}

// Every extra probe hangs or waits for a slot. The regular runs must still be spread over the interval, and repeat at it.
func TestExtraProbesKeepRegularSchedule(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := New(Config{MaxConcurrent: 1})
		defer s.Stop()
		const every = 30 * time.Second
		start := time.Now()
		var mu sync.Mutex
		runs := make([][]time.Duration, 2000)
		for i := range runs {
			c := Check{ID: fmt.Sprint(i), ExtraProbe: true, Definition: &catalog.CheckDefinition{Interval: catalog.Duration(every)}}
			c.Report = func(string, string) {
				mu.Lock()
				defer mu.Unlock()
				runs[i] = append(runs[i], time.Since(start))
			}
			run(t, s, c, func(ctx context.Context) result {
				s.mu.Lock()
				regular := ctx == s.checks[c.ID].ctx
				s.mu.Unlock()
				if !regular {
					<-ctx.Done()
				}
				return critical("down")
			})
		}
		time.Sleep(2*every - 1)
		synctest.Wait()
		thirds := map[time.Duration]int{}
		for i, at := range runs {
			if len(at) != 2 || at[1]-at[0] != every {
				t.Fatalf("check %d ran at %v", i, at)
			}
			thirds[at[0]/(every/3)]++
		}
		if min(thirds[0], thirds[1], thirds[2]) < 500 {
			t.Errorf("first runs in each third of the interval: %v", thirds)
		}
	})
}

// A slowTarget accepts each connection after a delay.
type slowTarget struct {
	delay time.Duration

	mu            sync.Mutex // guards the fields below
	dials         []time.Time
	running, peak int
}

func (p *slowTarget) dial(context.Context, string, string) (net.Conn, error) {
	p.mu.Lock()
	p.dials = append(p.dials, time.Now())
	p.running++
	p.peak = max(p.peak, p.running)
	p.mu.Unlock()
	time.Sleep(p.delay)
	p.mu.Lock()
	defer p.mu.Unlock()
	p.running--
	conn, peer := net.Pipe()
	return conn, peer.Close()
}

// registerMany adds 2,000 checks at once, and returns their target and the number of reports after a minute.
func registerMany(t *testing.T, delay time.Duration) (*slowTarget, int) {
	target := &slowTarget{delay: delay}
	s := New(Config{Dial: target.dial})
	defer s.Stop()
	var j recorder
	for i := range 2000 {
		c := newCheck(fmt.Sprint(i), &j)
		c.Definition.TCP = "web:1"
		if err := s.Add(c); err != nil {
			t.Fatal(err)
		}
	}
	time.Sleep(time.Minute)
	return target, len(j.take())
}

func TestExtraProbesAreSpread(t *testing.T) {
	tenths := map[time.Duration]int{}
	synctest.Test(t, func(t *testing.T) {
		start := time.Now()
		target, passed := registerMany(t, time.Millisecond)
		for _, at := range target.dials {
			tenths[at.Sub(start)/(time.Second/10)]++
		}
		for i, n := range tenths {
			if i >= 10 || n == len(target.dials) {
				t.Errorf("%d probes started in tenth %d of a second, want them spread over the first ten", n, i)
			}
		}
		if passed != 2000 {
			t.Errorf("%d of 2000 checks passed", passed)
		}
	})
	t.Run("evenly", func(t *testing.T) {
		tier.Long(t)
		for i, n := range tenths {
			if n > 300 {
				t.Errorf("%d probes started in tenth %d of a second, want about 200", n, i)
			}
		}
	})
}

func TestExtraProbesWaitOrAreSkipped(t *testing.T) {
	// The probes are due within the first second, so slots that become free after 4.9 s are used again, and after 6 s are not.
	for delay, want := range map[time.Duration]int{100 * time.Millisecond: 2000, 4900 * time.Millisecond: 128, 6 * time.Second: 64} {
		synctest.Test(t, func(t *testing.T) {
			start := time.Now()
			target, passed := registerMany(t, delay)
			if target.peak != 64 || len(target.dials) != want || passed != want {
				t.Errorf("probes of %s: %d at once, %d in all, %d passed; want 64 and %d", delay, target.peak, len(target.dials), passed, want)
				t.Logf("the last probe started after %s", slices.MaxFunc(append(target.dials, start), time.Time.Compare).Sub(start))
			}
		})
	}
}

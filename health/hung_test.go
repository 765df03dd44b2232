package health

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"lictor/catalog"
	"lictor/internal/foundation/sys/subprocess"
)

func TestRunsThatCannotBeEnded(t *testing.T) {
	const second, never = time.Second, 24 * time.Hour
	for _, tt := range []struct {
		name            string
		results         string        // h hangs, s cannot start, p passes, f fails; the last one repeats
		lifetime        time.Duration // of a hung run
		after, duration time.Duration // deregister_critical_service_after, and the length of the test
		want            string        // the seconds at which runs start
	}{
		{"doubling", "h", never, 0, 2200 * second, "0 10 20 50 110 230 470 950 1550 2150"},
		{"recovery beside hung runs", "hhhhp", never, 0, 135 * second, "0 10 20 50 110 120 130"},
		{"a failure also finishes", "hhhf", never, 0, 75 * second, "0 10 20 50 60 70"},
		{"relapse", "hhhhph", never, 0, 215 * second, "0 10 20 50 110 120 130 140 170"},
		{"isolated hangs", "hphphphp", never, 0, 85 * second, "0 10 20 30 40 50 60 70 80"},
		{"slow runs end by themselves", "h", 15 * second, 0, 55 * second, "0 10 20 30 40 50"},
		{"a hung run ends during the pause", "hhhhp", 65 * second, 0, 95 * second, "0 10 20 50 80 90"},
		{"recovery before the deadline", "hhhhp", never, 85 * second, 105 * second, "0 10 20 50 84 94 104"},
		{"hung at the deadline", "h", never, 85 * second, 105 * second, "0 10 20 50 84 reap"},
		{"one start at a time", "psp", 95 * second, 30 * second, 125 * second, "0 10 110 120"},
		{"hung starts cause no pause", "s", 15 * second, 30 * second, 105 * second, "0 20 40 60 80 100"},
		{"recovery during a hung start", "fsp", 95 * second, 30 * second, 125 * second, "0 10 110 120"},
		{"the deadline waits for a result", "fsf", 95 * second, 30 * second, 125 * second, "0 10 110 reap"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var events recorder
				var s *Scheduler
				s = New(Config{MaxFirstDelay: 1, Reap: func(_, id string) { events.report("reap", ""); s.Remove(id) }})
				defer s.Stop()
				start, n := time.Now(), 0
				d := &catalog.CheckDefinition{Interval: catalog.Duration(10 * second), DeregisterCriticalServiceAfter: catalog.Duration(tt.after)}
				run(t, s, Check{ID: "c", ServiceID: "web", Definition: d}, func(ctx context.Context) result {
					events.report(fmt.Sprint(time.Since(start).Seconds()), "")
					n++
					switch kind := tt.results[min(n, len(tt.results))-1]; kind {
					case 'h':
						return hungResult(tt.lifetime)
					case 's':
						return hungStartResult(tt.lifetime)
					default:
						return scriptedResult(ctx, kind)
					}
				})
				time.Sleep(tt.duration)
				if got := strings.ReplaceAll(strings.Join(events.take(), " "), ": ", ""); got != tt.want {
					t.Errorf("got %s, want %s", got, tt.want)
				}
			})
		})
	}
}

func hungResult(lifetime time.Duration) result {
	end := time.Now().Add(lifetime)
	return timedOut(time.Second, subprocess.NewTail(1),
		&subprocess.AbandonedError{Reason: "stuck", Running: func(context.Context) bool { return time.Now().Before(end) }})
}

func hungStartResult(lifetime time.Duration) result {
	r := hungResult(lifetime)
	run, _ := errors.AsType[*subprocess.AbandonedError](r.abandoned)
	run.Starting = true
	return r
}

// The only worker slot stays free, and the failure after the hang is only the second in a row.
func TestHungStartChangesOnlyTheOutput(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var log strings.Builder
		s := New(Config{MaxFirstDelay: 1, MaxConcurrent: 1, Log: slog.New(slog.NewTextHandler(&log, nil))})
		var j, other recorder
		d := &catalog.CheckDefinition{Interval: catalog.Duration(time.Second), FailuresBeforeCritical: 3}
		c := Check{ID: "c", Status: catalog.Passing, Output: "fine", Definition: d, Report: j.report, ReportOutput: func(o string) { j.report("output", o) }}
		since, n := time.Now().Add(time.Second).Format(time.RFC3339), 0
		run(t, s, c, func(context.Context) result {
			if n++; n == 1 || n > 3 {
				return critical("down")
			}
			return hungStartResult(1500 * time.Millisecond)
		})
		run(t, s, Check{ID: "other", Report: other.report}, func(context.Context) result { return passing("") })
		time.Sleep(6 * time.Second)
		waiting := "output: The check has not run since " + since + ", and keeps its status: stuck"
		j.expect(t, waiting, waiting, waiting, waiting, "output: fine", "critical: down")
		if runs := len(other.take()); runs != 7 {
			t.Errorf("another check ran %d times, want 7", runs)
		}
		s.Stop()
		if strings.Count(log.String(), "check cannot start") != 1 || !strings.Contains(log.String(), "since="+since[:19]) {
			t.Errorf("log: %s", &log)
		}
	})
}

func TestPauseCountsTowardsThresholds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := New(Config{MaxFirstDelay: 1})
		defer s.Stop()
		var j recorder
		d := &catalog.CheckDefinition{Interval: catalog.Duration(time.Second), FailuresBeforeWarning: 6, FailuresBeforeCritical: 6}
		run(t, s, Check{ID: "c", Status: catalog.Passing, Definition: d, Report: j.report}, func(context.Context) result { return hungResult(time.Hour) })
		time.Sleep(5 * time.Second)
		j.expect(t, "critical: Timed out (1s) running check\n\nstuck\n3 runs could not be ended, so the next starts after a pause of 30s")
	})
}

func TestHungDockerCommand(t *testing.T) {
	var state atomic.Value // the function that answers an inspection
	ctx, timeOut := context.WithCancel(t.Context())
	defer timeOut()
	daemon := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch {
		case strings.HasSuffix(r.URL.Path, "/exec"):
			io.WriteString(w, `{"Id":"e"}`)
		case r.URL.Path == "/exec/e/start":
			io.Copy(io.Discard, r.Body)
			timeOut()
			<-r.Context().Done()
		case r.URL.Path == "/exec/e/json":
			state.Load().(func(http.ResponseWriter))(w)
		}
	}))
	defer daemon.Close()
	p, err := newDocker(newEnvironment(Config{DockerHost: daemon.URL}), &catalog.CheckDefinition{DockerContainerID: "box", ScriptArgs: []string{"hang"}})
	if err != nil {
		t.Fatal(err)
	}
	out := subprocess.NewTail(1)
	_, err = p.(*dockerProber).exec(ctx, out)
	run, ok := errors.AsType[*subprocess.AbandonedError](err)
	if !ok {
		t.Fatalf("got %v", err)
	}
	for _, tt := range []struct {
		status  int
		body    string
		running bool
	}{
		{http.StatusOK, `{"Running":true}`, true},
		{http.StatusOK, `{"Running":false}`, false},
		{http.StatusNotFound, "", false},
		{http.StatusInternalServerError, "", true},
	} {
		state.Store(func(w http.ResponseWriter) { w.WriteHeader(tt.status); io.WriteString(w, tt.body) })
		if got := run.Running(t.Context()); got != tt.running {
			t.Errorf("%d %s: running is %t", tt.status, tt.body, got)
		}
	}
}

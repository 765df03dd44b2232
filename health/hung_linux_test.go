package health

import (
	"context"
	"log/slog"
	"os"
	"path/filepath"
	"runtime/metrics"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"lictor/catalog"
	"lictor/internal/test/kit/tier"
)

func TestSurvivingChildrenNeverPauseCheck(t *testing.T) {
	tier.Slow(t)
	dir := t.TempDir()
	// Each child lives until the test has removed the directory.
	d := shell("setsid sh -c 'while [ -d " + dir + " ]; do sleep 0.2; done' & wait")
	d.Interval, d.Timeout = catalog.Duration(time.Millisecond), catalog.Duration(300*time.Millisecond)
	s := New(Config{MaxFirstDelay: 1})
	defer s.Stop()
	var survivors atomic.Int32
	err := s.Add(Check{ID: "c", Definition: &d, Report: func(_, output string) {
		if strings.Contains(output, "pause") {
			t.Errorf("the check is paused: %s", output)
		}
		if strings.Contains(output, "could not be killed") {
			survivors.Add(1)
		}
	}})
	if err != nil {
		t.Fatal(err)
	}
	await(t, "four children have survived", func() bool { s.RunNow("c"); return survivors.Load() >= 4 })
}

// Holding the fork lock keeps each start from returning, as an open file on a hung mount does.
func TestProgramThatCannotStartIsNoFailure(t *testing.T) {
	tier.Slow(t)
	env := newEnvironment(Config{})
	defer env.drainer.Close()
	env.systemctl = filepath.Join(t.TempDir(), "systemctl")
	if err := os.WriteFile(env.systemctl, []byte("#!/bin/sh\n"), 0o700); err != nil {
		t.Fatal(err)
	}
	d := &catalog.CheckDefinition{ScriptArgs: []string{env.systemctl}, OSService: "web", Timeout: catalog.Duration(time.Second)}
	for _, build := range []builder{newScript, newOSService} {
		p, err := build(env, d)
		if err != nil {
			t.Fatal(err)
		}
		e := &entry{Check: Check{Definition: d}, ctx: t.Context(), prober: p}
		s := &Scheduler{environment: env}
		s.conf.Log = slog.New(slog.DiscardHandler)
		var r result
		await(t, "a run has reached its start", func() bool { // on a busy machine, the timeout can pass before that
			syscall.ForkLock.RLock()
			defer syscall.ForkLock.RUnlock()
			r = s.probe(e)
			return r.status == ""
		})
		if !strings.Contains(r.output, "has not run since") || !strings.Contains(r.output, "hung mount") || !strings.Contains(r.output, env.systemctl) {
			t.Errorf("output: %s", r.output)
		}
		await(t, "the check passes", func() bool { return s.probe(e).status == catalog.Passing })
	}
}

// blockThreads blocks at least n threads until release is called.
func blockThreads(t *testing.T, n int) (release func()) {
	var pipe [2]int
	if err := syscall.Pipe2(pipe[:], syscall.O_CLOEXEC); err != nil {
		t.Fatal(err)
	}
	var readers sync.WaitGroup
	for range n + 20 { // the runtime's count is approximate
		readers.Go(func() { _, _ = syscall.Read(pipe[0], make([]byte, 1)) })
	}
	await(t, "the threads are blocked", func() bool {
		sample := []metrics.Sample{{Name: "/sched/goroutines/not-in-go:goroutines"}}
		metrics.Read(sample)
		return sample[0].Value.Uint64() >= uint64(n+10)
	})
	return func() { syscall.Close(pipe[1]); readers.Wait(); syscall.Close(pipe[0]) }
}

// The checks have one definition. The limit holds back only the one with hung runs, which is not deregistered without a last run.
func TestThreadLimitHoldsBackOnlyPausedChecks(t *testing.T) {
	defer blockThreads(t, 128)()
	synctest.Test(t, func(t *testing.T) {
		var reaped recorder
		var s *Scheduler
		s = New(Config{MaxFirstDelay: 1, Reap: func(_, id string) { reaped.report(id, ""); s.Remove(id) }})
		defer s.Stop()
		d := &catalog.CheckDefinition{ScriptArgs: []string{"plugin"}, Interval: catalog.Duration(10 * time.Second),
			DeregisterCriticalServiceAfter: catalog.Duration(time.Minute)}
		var hung, healthy atomic.Int32
		run(t, s, Check{ID: "hung", ServiceID: "a", Definition: d}, func(context.Context) result { hung.Add(1); return hungResult(time.Hour) })
		run(t, s, Check{ID: "healthy", ServiceID: "b", Definition: d}, func(context.Context) result { healthy.Add(1); return passing("") })
		time.Sleep(995 * time.Second)
		if hung.Load() != 3 || healthy.Load() != 100 {
			t.Errorf("%d hung and %d healthy runs, want 3 and 100", hung.Load(), healthy.Load())
		}
		reaped.expect(t)
		time.Sleep(time.Hour) // a hung run ends, and the next one fails
		reaped.expect(t, "hung: ")
	})
}

package health

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"lictor/catalog"
)

func recordReaps(j *recorder) Config {
	return Config{Reap: func(service, check string) { j.report(service, check) }}
}

// reapableCheck returns a TTL check whose service is deregistered after one critical minute.
func reapableCheck(j *recorder) Check {
	return Check{ID: "c", ServiceID: "web", Report: j.report, Definition: &catalog.CheckDefinition{
		TTL: catalog.Duration(time.Hour), DeregisterCriticalServiceAfter: catalog.Duration(time.Minute)}}
}

func TestReap(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var reports, reaps recorder
		s := New(recordReaps(&reaps))
		defer s.Stop()
		add(t, s, reapableCheck(&reports))
		time.Sleep(time.Hour) // the initial critical status does not count
		reaps.expect(t)
		time.Sleep(time.Minute - time.Nanosecond)
		reaps.expect(t)
		time.Sleep(time.Nanosecond)
		reaps.expect(t, "web: c")
		time.Sleep(time.Minute) // Reap repeats while the check exists
		reaps.expect(t, "web: c")
		s.Remove("c")
		time.Sleep(time.Hour)
		reaps.expect(t)
	})
}

func TestDeregisterMin(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var reports, reaps recorder
		conf := recordReaps(&reaps)
		conf.DeregisterMin = 5 * time.Minute
		s := New(conf)
		defer s.Stop()
		add(t, s, reapableCheck(&reports))
		time.Sleep(time.Hour + 4*time.Minute)
		reaps.expect(t)
		time.Sleep(time.Minute)
		reaps.expect(t, "web: c")
	})
}

func TestRecoveryResetsReapTimer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var reports, reaps recorder
		s := New(recordReaps(&reaps))
		defer s.Stop()
		add(t, s, reapableCheck(&reports))
		s.SetTTL("c", "passing", "")
		time.Sleep(2 * time.Minute)
		if _, ok := s.criticalSince("c"); ok {
			t.Error("a passing check is critical")
		}
		s.SetTTL("c", "critical", "")
		since := time.Now()
		time.Sleep(50 * time.Second)
		s.SetTTL("c", "critical", "still")
		if got, ok := s.criticalSince("c"); !ok || !got.Equal(since) {
			t.Errorf("critical since %v, want %v", got, since)
		}
		s.SetTTL("c", "warning", "")
		s.SetTTL("c", "critical", "")
		time.Sleep(59 * time.Second)
		reaps.expect(t)
		time.Sleep(time.Second)
		reaps.expect(t, "web: c")
	})
}

func TestReapMayRemove(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var reports recorder
		var s *Scheduler
		n := 0
		s = New(Config{Reap: func(_, check string) { n++; s.Remove(check) }})
		defer s.Stop()
		add(t, s, reapableCheck(&reports))
		time.Sleep(24 * time.Hour)
		synctest.Wait()
		if n != 1 {
			t.Errorf("reaped %d times", n)
		}
	})
}

func TestReapPeriodicCheck(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var reaps recorder
		s := New(recordReaps(&reaps))
		defer s.Stop()
		d := &catalog.CheckDefinition{Interval: catalog.Duration(time.Minute), DeregisterCriticalServiceAfter: 1}
		run(t, s, Check{ID: "c", ServiceID: "web", Definition: d}, func(context.Context) result { return critical("down") })
		var since time.Time
		for ok := false; !ok; since, ok = s.criticalSince("c") {
			reaps.expect(t)
			time.Sleep(time.Millisecond)
		}
		time.Sleep(time.Until(since.Add(time.Second - time.Nanosecond)))
		reaps.expect(t)
		time.Sleep(time.Nanosecond)
		reaps.expect(t, "web: c")
	})
}

func TestNoReap(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var reports, reaps recorder
		s := New(recordReaps(&reaps))
		defer s.Stop()
		nodeCheck := reapableCheck(&reports)
		nodeCheck.ServiceID = ""
		add(t, s, nodeCheck)
		unset := reapableCheck(&reports)
		unset.ID, unset.Definition = "unset", &catalog.CheckDefinition{TTL: catalog.Duration(time.Hour)}
		add(t, s, unset)
		time.Sleep(24 * time.Hour)
		reaps.expect(t)
		if _, ok := s.criticalSince("none"); ok {
			t.Error("an unknown check is critical")
		}
	})
}

// criticalSince returns the start of a check's current run of critical results.
func (s *Scheduler) criticalSince(id string) (since time.Time, ok bool) {
	s.mu.Lock()
	e := s.checks[id]
	s.mu.Unlock()
	if e == nil {
		return time.Time{}, false
	}
	e.reaper.mu.Lock()
	defer e.reaper.mu.Unlock()
	return e.reaper.countdown.Deadline(time.Second).Add(-time.Second), e.reaper.countdown.Running()
}

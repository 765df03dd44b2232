package external

import (
	"context"
	"log/slog"
	"net"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"lictor/catalog"
)

func TestRecoveringTargetIsNotDeregistered(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var up atomic.Bool
		s := newCheckSet(&Config{Log: slog.New(slog.DiscardHandler), DiscardOutput: func() bool { return false },
			Dial: func(context.Context, string, string) (net.Conn, error) {
				if !up.Load() {
					return nil, net.ErrClosed
				}
				conn, _ := net.Pipe()
				return conn, nil
			}})
		defer s.close()
		s.mu.Lock()
		s.start("db", check{serviceID: "db", target: &catalog.CheckTarget{TCP: "192.0.2.7:80", SuccessBeforePassing: 3,
			DeregisterCriticalServiceAfter: catalog.Duration(15 * time.Second)}}, catalog.Passing)
		s.checks["db"].verified = time.Now()
		s.mu.Unlock()
		s.scheduler.RunNow("db")
		synctest.Wait()
		for n, responds := range []bool{true, false, true} { // the last probe withdraws a deregistration that was not sent yet
			up.Store(responds)
			time.Sleep(29 * time.Second)
			s.mu.Lock()
			if c := s.checks["db"]; c.status != catalog.Critical || c.deregister == responds {
				t.Errorf("step %d: status %q, deregister %t", n, c.status, c.deregister)
			}
			s.mu.Unlock()
		}
	})
}

func TestDeregistrationWaitsForRunningProbe(t *testing.T) {
	for _, recovers := range []bool{true, false} {
		synctest.Test(t, func(t *testing.T) {
			var dials atomic.Int32
			s := newCheckSet(&Config{Log: slog.New(slog.DiscardHandler), DiscardOutput: func() bool { return false },
				Dial: func(context.Context, string, string) (net.Conn, error) {
					if dials.Add(1) == 1 {
						return nil, net.ErrClosed
					}
					time.Sleep(5 * time.Second)
					if !recovers {
						return nil, net.ErrClosed
					}
					conn, _ := net.Pipe()
					return conn, nil
				}})
			defer s.close()
			s.mu.Lock()
			s.start("db", check{serviceID: "db", target: &catalog.CheckTarget{TCP: "192.0.2.7:80",
				DeregisterCriticalServiceAfter: catalog.Duration(15 * time.Second)}}, catalog.Passing)
			s.checks["db"].verified = time.Now()
			s.mu.Unlock()
			s.scheduler.RunNow("db")
			time.Sleep(14 * time.Second) // the second probe runs from 14 s to 19 s
			for _, want := range []bool{false, !recovers} {
				time.Sleep(3 * time.Second)
				s.mu.Lock()
				if got := s.checks["db"].deregister; got != want {
					t.Errorf("recovers %t: deregister is %t, want %t", recovers, got, want)
				}
				s.mu.Unlock()
			}
		})
	}
}

func TestFirstFailedRunIsLogged(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var log strings.Builder
		s := newCheckSet(&Config{Log: slog.New(slog.NewTextHandler(&log, nil)), DiscardOutput: func() bool { return false },
			Dial: func(context.Context, string, string) (net.Conn, error) {
				return nil, &net.OpError{Op: "dial", Err: net.ErrClosed}
			}})
		s.mu.Lock()
		s.start("db", check{node: "ext", id: "db", target: &catalog.CheckTarget{TCP: "192.0.2.7:80"}}, catalog.Critical)
		s.checks["db"].status = catalog.Critical // as after a first result, so a failure is not suspect
		s.mu.Unlock()
		time.Sleep(5 * time.Minute)
		s.close()
		if got := log.String(); strings.Count(got, "\n") != 1 || !strings.Contains(got, `first time" node=ext check=db error="dial`) {
			t.Errorf("got:\n%s", got)
		}
	})
}

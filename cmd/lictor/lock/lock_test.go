package lock

import (
	"context"
	"errors"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/goleak"

	"lictor/internal/apiclient"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

func isLost(h *Held) bool {
	synctest.Wait()
	return h.IsLost()
}

func mustAcquire(t *testing.T, c Config) *Held {
	t.Helper()
	h, err := Acquire(t.Context(), c)
	if err != nil {
		t.Fatal(err)
	}
	return h
}

func mustRelease(t *testing.T, h *Held) {
	t.Helper()
	if err := h.Release(context.Background()); err != nil {
		t.Error(err)
	}
}

// forEachScheme runs a test with a mutex and with a semaphore.
func forEachScheme(t *testing.T, test func(t *testing.T, c Config)) {
	for name, limit := range map[string]int{"mutex": 1, "semaphore": 2} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) { test(t, Config{Agent: newFakeAgent(), Prefix: "p", Limit: limit, Session: "test"}) })
		})
	}
}

func TestNothingIsLeftAfterRelease(t *testing.T) {
	forEachScheme(t, func(t *testing.T, c Config) {
		a := c.Agent.(*fakeAgent)
		h := mustAcquire(t, c)
		flags := uint64(mutexFlags)
		if c.Limit > 1 {
			flags = semaphoreFlags
		}
		if p := a.keys["p/.lock"]; p.Flags != flags {
			t.Errorf("the key is %+v", p)
		}
		if s := a.sessions[h.session.ID]; s.Name != "test" || s.TTL != "15s" {
			t.Errorf("the session is %+v", s)
		}
		if isLost(h) {
			t.Error("lost at once")
		}
		mustRelease(t, h)
		if !isLost(h) || len(a.keys)+len(a.sessions) > 0 {
			t.Errorf("left: %v %v", a.keys, a.sessions)
		}
	})
}

func TestHolderLimit(t *testing.T) {
	forEachScheme(t, func(t *testing.T, c Config) {
		var held []*Held
		for range c.Limit {
			held = append(held, mustAcquire(t, c))
		}
		short, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		start := time.Now()
		if _, err := Acquire(short, c); !errors.Is(err, context.DeadlineExceeded) || time.Since(start) != time.Minute {
			t.Errorf("one too many: %v after %s", err, time.Since(start))
		}
		got := make(chan *Held)
		go func() { got <- mustAcquire(t, c) }()
		synctest.Wait()
		start = time.Now()
		mustRelease(t, held[0])
		held[0] = <-got
		if time.Since(start) != 0 {
			t.Errorf("the next one had to wait for %s", time.Since(start))
		}
		for _, h := range held {
			mustRelease(t, h)
		}
		if a := c.Agent.(*fakeAgent); len(a.keys)+len(a.sessions) > 0 {
			t.Errorf("left: %v %v", a.keys, a.sessions)
		}
	})
}

func TestSessionIsRenewed(t *testing.T) {
	forEachScheme(t, func(t *testing.T, c Config) {
		h := mustAcquire(t, c)
		time.Sleep(time.Hour)
		if isLost(h) {
			t.Error("lost")
		}
		if n := c.Agent.(*fakeAgent).renewals; n < 400 {
			t.Errorf("%d renewals", n)
		}
		mustRelease(t, h)
	})
}

func TestLoss(t *testing.T) {
	for name, fault := range map[string]func(*fakeAgent, *Held){
		"session destroyed": func(a *fakeAgent, h *Held) { a.kill(h.session.ID) },
		"key deleted":       func(a *fakeAgent, _ *Held) { delete(a.keys, "p/.lock") },
		"key overwritten":   func(a *fakeAgent, _ *Held) { a.keys["p/.lock"] = pair{Key: "p/.lock", ModifyIndex: a.index} },
		"agent refuses":     func(a *fakeAgent, _ *Held) { a.failing = &apiclient.Status{Code: http.StatusForbidden} },
	} {
		t.Run(name, func(t *testing.T) {
			forEachScheme(t, func(t *testing.T, c Config) {
				c.Retries = 3
				a := c.Agent.(*fakeAgent)
				h := mustAcquire(t, c)
				synctest.Wait()
				a.do(func() { fault(a, h) })
				if !isLost(h) {
					t.Error("not noticed at once")
				}
				a.do(func() { a.failing = nil })
				if err := h.Release(t.Context()); err != nil && !errors.Is(err, ErrConflict) {
					t.Error(err)
				}
				if len(a.sessions) > 0 {
					t.Errorf("left: %v", a.sessions)
				}
			})
		})
	}
}

func TestShortOutagesAreTolerated(t *testing.T) {
	forEachScheme(t, func(t *testing.T, c Config) {
		c.Retries = 3
		a := c.Agent.(*fakeAgent)
		h := mustAcquire(t, c)
		synctest.Wait()
		noLeader := &apiclient.Status{Code: http.StatusInternalServerError, Text: "No cluster leader"}
		a.do(func() { a.failing = noLeader })
		time.Sleep(2500 * time.Millisecond)
		a.do(func() { a.failing = nil })
		time.Sleep(time.Minute)
		if isLost(h) {
			t.Error("lost after 2.5 s")
		}
		a.do(func() { a.failing = noLeader })
		time.Sleep(3500 * time.Millisecond)
		if !isLost(h) {
			t.Error("not lost after 3.5 s")
		}
		if err := h.Release(t.Context()); err == nil {
			t.Error("a release that failed was not reported")
		}
	})
}

// A holder cut off from all agents gives up before its session can have expired.
func TestUnrenewedLockIsLostInTime(t *testing.T) {
	forEachScheme(t, func(t *testing.T, c Config) {
		c.Retries = 1000
		a := c.Agent.(*fakeAgent)
		h := mustAcquire(t, c)
		a.do(func() { a.failing = errors.New("cut off") })
		start := time.Now()
		<-h.Lost()
		if d := time.Since(start); d > sessionTTL || d < sessionTTL-renewInterval {
			t.Errorf("lost after %s", d)
		}
		a.do(func() { a.failing = nil })
		mustRelease(t, h)
	})
}

func TestLockDelayIsWaitedFor(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := newFakeAgent()
		c := Config{Agent: a, Prefix: "p", Limit: 1}
		first := mustAcquire(t, c)
		a.do(func() { a.kill(first.session.ID) })
		start := time.Now()
		second := mustAcquire(t, c)
		if d := time.Since(start); d < 15*time.Second || d > 16*time.Second {
			t.Errorf("got after %s", d)
		}
		mustRelease(t, first)
		if isLost(second) {
			t.Error("the release of a lost lock has taken it from its holder")
		}
		mustRelease(t, second)
	})
}

func TestSessionThatEndsWhileWaiting(t *testing.T) {
	forEachScheme(t, func(t *testing.T, c Config) {
		a := c.Agent.(*fakeAgent)
		var held []*Held
		for range c.Limit {
			held = append(held, mustAcquire(t, c))
		}
		got := make(chan error)
		go func() {
			_, err := Acquire(t.Context(), c)
			got <- err
		}()
		synctest.Wait()
		a.do(func() {
			for id := range a.sessions {
				if id != held[0].session.ID && id != held[len(held)-1].session.ID {
					a.kill(id)
				}
			}
		})
		if err := <-got; !errors.Is(err, ErrSession) {
			t.Error(err)
		}
		for _, h := range held {
			mustRelease(t, h)
		}
	})
}

func TestConflicts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := newFakeAgent()
		mutex := Config{Agent: a, Prefix: "p", Limit: 1}
		two := Config{Agent: a, Prefix: "p", Limit: 2}
		three := Config{Agent: a, Prefix: "p", Limit: 3}

		h := mustAcquire(t, mutex)
		if _, err := Acquire(t.Context(), two); !errors.Is(err, ErrConflict) {
			t.Errorf("semaphore on a mutex: %v", err)
		}
		mustRelease(t, h)
		h = mustAcquire(t, two)
		if _, err := Acquire(t.Context(), mutex); !errors.Is(err, ErrConflict) {
			t.Errorf("mutex on a semaphore: %v", err)
		}
		if _, err := Acquire(t.Context(), three); !errors.Is(err, ErrLimit) {
			t.Errorf("other limit: %v", err)
		}
		mustRelease(t, h)
		if len(a.sessions) > 0 {
			t.Errorf("left: %v", a.sessions)
		}
	})
}

// Other clients read the semaphore's value, so its format is fixed.
func TestSemaphoreFormat(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := newFakeAgent()
		// This holder died without releasing the semaphore.
		a.keys["p/.lock"] = pair{Key: "p/.lock", Flags: semaphoreFlags, ModifyIndex: 1, Value: []byte(`{"Limit":2,"Holders":{"dead":true}}`)}
		h := mustAcquire(t, Config{Agent: a, Prefix: "p/", Limit: 2})
		if got, want := string(a.keys["p/.lock"].Value), `{"Limit":2,"Holders":{"`+h.session.ID+`":true}}`; got != want {
			t.Errorf("%s, want %s", got, want)
		}
		if p := a.keys["p/"+h.session.ID]; p.Session != h.session.ID || p.Flags != semaphoreFlags {
			t.Errorf("contender %+v", p)
		}
		if s := a.sessions[h.session.ID]; s.Behavior != "delete" {
			t.Errorf("session %+v", s)
		}
		mustRelease(t, h)
	})
}

func TestNoSession(t *testing.T) {
	a := newFakeAgent()
	a.failing = errors.New("no agent")
	if _, err := Acquire(t.Context(), Config{Agent: a, Prefix: "p", Limit: 1}); !errors.Is(err, a.failing) {
		t.Error(err)
	}
}

// A quota lets a holder release its lock, but may refuse the read of a lock that nobody holds.
func TestReleaseSucceedsWhenAQuotaRefusesTheCleanup(t *testing.T) {
	forEachScheme(t, func(t *testing.T, c Config) {
		a := c.Agent.(*fakeAgent)
		c.Agent = limitedAgent{a}
		a.keys["p/first"] = pair{Key: "p/first", Session: "other"} // lets the acquisition read
		h := mustAcquire(t, c)
		a.do(func() { delete(a.keys, "p/first") })
		mustRelease(t, h)
		if len(a.sessions) > 0 {
			t.Errorf("left: %v", a.sessions)
		}
	})
}

// A limitedAgent refuses reads while no session holds a key.
type limitedAgent struct{ *fakeAgent }

func (a limitedAgent) Do(ctx context.Context, r apiclient.Request) (*http.Response, error) {
	held := false
	a.do(func() {
		for _, p := range a.keys {
			held = held || p.Session != ""
		}
	})
	if r.Method == http.MethodGet && !held {
		return nil, &apiclient.Status{Code: http.StatusTooManyRequests}
	}
	return a.fakeAgent.Do(ctx, r)
}

func TestWaitUntilLimitsOnlyTheWait(t *testing.T) {
	forEachScheme(t, func(t *testing.T, c Config) {
		c.WaitUntil = time.Now().Add(-time.Second)
		for range c.Limit {
			defer mustRelease(t, mustAcquire(t, c))
		}
		expectWaitToEnd(t, c)
		if a := c.Agent.(*fakeAgent); len(a.sessions) != c.Limit {
			t.Errorf("sessions: %v", a.sessions)
		}
	})
}

func TestWaitUntilDuringLockDelay(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := newFakeAgent()
		a.delays["p/.lock"] = time.Now().Add(time.Hour)
		expectWaitToEnd(t, Config{Agent: a, Prefix: "p", Limit: 1})
	})
}

func expectWaitToEnd(t *testing.T, c Config) {
	t.Helper()
	for _, wait := range []time.Duration{0, 2500 * time.Millisecond} {
		start := time.Now()
		c.WaitUntil = start.Add(wait)
		if _, err := Acquire(t.Context(), c); !errors.Is(err, context.DeadlineExceeded) || time.Since(start) != wait {
			t.Errorf("got %v after %s, want a timeout after %s", err, time.Since(start), wait)
		}
	}
}

func TestCauseOfLoss(t *testing.T) {
	for want, fault := range map[string]func(*fakeAgent, *Held){
		"the session was invalidated; the leader's log": func(a *fakeAgent, h *Held) { a.kill(h.session.ID) },
		"the session still exists":                      func(a *fakeAgent, _ *Held) { delete(a.keys, "p/.lock") },
		"the agent returned an error":                   func(a *fakeAgent, _ *Held) { a.failing = &apiclient.Status{Code: http.StatusForbidden} },
		"the agent stopped answering: failed to read":   func(a *fakeAgent, _ *Held) { a.failing = errors.New("cut off") },
	} {
		t.Run(want, func(t *testing.T) {
			forEachScheme(t, func(t *testing.T, c Config) {
				a := c.Agent.(*fakeAgent)
				h := mustAcquire(t, c)
				synctest.Wait()
				a.do(func() { fault(a, h) })
				<-h.Lost()
				if got := h.Cause(t.Context()); !strings.Contains(got.Error(), want) {
					t.Errorf("got %q", got)
				}
				a.do(func() { a.failing = nil })
				mustRelease(t, h)
			})
		})
	}
}

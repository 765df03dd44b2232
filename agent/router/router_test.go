package router

import (
	"context"
	"errors"
	"io"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"golang.org/x/time/rate"

	"lictor/gossip"
	"lictor/internal/foundation/telemetry"
	"lictor/internal/rpc"
	"lictor/internal/state"
)

const holdTime = 7 * time.Second

// newTestRouter returns a router with two servers, of which the first is the leader.
func newTestRouter(t *testing.T) *Router {
	t.Helper()
	metrics, err := telemetry.New(telemetry.Config{Prefix: "consul"})
	if err != nil {
		t.Fatal(err)
	}
	r := &Router{ctx: t.Context(), Servers: newServerList("me", noDistance), Removed: new(atomic.Bool), hold: holdTime, timeout: time.Minute,
		count: routeCounts{metrics.Counter("a"), metrics.Counter("b"), metrics.Counter("c")}}
	r.Servers.probeAlive = func(rpc.Target) bool { return true }
	r.Servers.probeLeader = func(rpc.Target) bool { return true }
	r.Servers.Set([]gossip.Member{serverMember(1), serverMember(2)})
	r.leader = func() (rpc.Target, bool) { return r.Servers.Find("id-1") }
	return r
}

func TestCallsWaitForALeader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, start, tries := newTestRouter(t), time.Now(), 0
		err := r.Do(t.Context(), r.LeaderOrBest, false, func(context.Context, rpc.Target) error {
			if tries++; time.Since(start) < time.Second {
				return state.ErrNoLeader
			}
			return nil
		})
		if err != nil || time.Since(start) > time.Second+MaxBackoff {
			t.Errorf("%v after %s", err, time.Since(start))
		}
		start = time.Now()
		err = r.Do(t.Context(), r.LeaderOrBest, false, func(context.Context, rpc.Target) error { return state.ErrNoLeader })
		if took := time.Since(start); !errors.Is(err, state.ErrNoLeader) || took < holdTime || took > holdTime+MaxBackoff {
			t.Errorf("%v after %s", err, took)
		}
		start = time.Now()
		want := rpc.Errorf(rpc.Invalid, "no")
		if err := r.Do(t.Context(), r.LeaderOrBest, true, func(context.Context, rpc.Target) error { return want }); !errors.Is(err, want) || time.Since(start) > 0 {
			t.Errorf("non-retryable error: %v after %s", err, time.Since(start))
		}
	})
}

// A leader that has stepped down is skipped even if other servers still report it.
func TestFormerLeaderIsSkipped(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, start := newTestRouter(t), time.Now()
		err := r.Do(t.Context(), r.LeaderOrBest, false, func(_ context.Context, s rpc.Target) error {
			if s.ID == "id-1" {
				time.Sleep(holdTime)
				return state.ErrNoLeader
			}
			return nil
		})
		if took := time.Since(start); err != nil || took > holdTime+MaxBackoff {
			t.Errorf("%v after %s", err, took)
		}
	})
}

// After an election, RPCs go directly to the new leader.
func TestNewLeaderIsPreferred(t *testing.T) {
	r := newTestRouter(t)
	r.Servers.MarkLeaderless("id-2")
	r.Servers.MarkLeaderless("id-1")
	if got, _ := r.LeaderOrBest(); got.ID != "id-2" {
		t.Errorf("chose %s, which recently had no leader", got.ID)
	}
	r.Servers.LeaderChanged("id-1")
	if got, _ := r.LeaderOrBest(); got.ID != "id-1" {
		t.Errorf("chose %s, want the new leader", got.ID)
	}
}

// After a hold timeout without servers, RPCs fail immediately.
func TestNoServersFailsFastAfterHoldTimeout(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newTestRouter(t)
		call := func() (time.Duration, error) {
			start := time.Now()
			err := r.Do(t.Context(), r.LeaderOrBest, true, func(context.Context, rpc.Target) error { return nil })
			return time.Since(start), err
		}
		r.Servers.Set(nil)
		time.Sleep(holdTime / 2)
		if took, err := call(); !errors.Is(err, ErrNoServers) || took < holdTime/2 || took > holdTime/2+MaxBackoff {
			t.Errorf("soon after the last server failed: %v after %s", err, took)
		}
		if took, err := call(); !errors.Is(err, ErrNoServers) || took != 0 {
			t.Errorf("after the hold timeout: %v after %s", err, took)
		}
		r.Servers.Set([]gossip.Member{serverMember(1)})
		if _, err := call(); err != nil {
			t.Errorf("after a server returned: %v", err)
		}
	})
}

func TestChangesWakeWaitingCalls(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, known := newTestRouter(t), new(atomic.Bool)
		time.AfterFunc(3*time.Second, func() { known.Store(true); r.Servers.LeaderChanged() })
		start := time.Now()
		err := r.Do(t.Context(), func() (rpc.Target, bool) { return rpc.Target{ID: "x"}, known.Load() }, false,
			func(context.Context, rpc.Target) error { return nil })
		if err != nil || time.Since(start) != 3*time.Second {
			t.Errorf("%v after %s", err, time.Since(start))
		}
	})
}

// After a connection breaks mid-request, only idempotent RPCs are retried.
func TestBrokenConnections(t *testing.T) {
	for name, c := range map[string]struct{ sent, idempotent, retried bool }{
		"not sent":             {false, false, true},
		"sent":                 {true, false, false},
		"sent, but idempotent": {true, true, true},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				r := newTestRouter(t)
				var tried []string
				err := r.Do(t.Context(), r.LeaderOrBest, c.idempotent, func(_ context.Context, to rpc.Target) error {
					if tried = append(tried, to.ID); len(tried) == 1 {
						return &rpc.ConnError{Target: to, Sent: c.sent, Err: io.EOF}
					}
					return nil
				})
				if !c.retried {
					if len(tried) != 1 || rpc.CodeOf(err) != rpc.CodeOf(state.ErrOutcomeUnknown) {
						t.Errorf("tried %v, got %v", tried, err)
					}
				} else if err != nil || len(tried) != 2 || tried[0] != "id-1" || tried[1] != "id-2" {
					t.Errorf("tried %v, got %v", tried, err)
				}
			})
		})
	}
}

func TestTimeoutsAndRateLimit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newTestRouter(t)
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if err := r.Do(ctx, r.LeaderOrBest, true, func(context.Context, rpc.Target) error { return state.ErrNoLeader }); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("%v", err)
		}
		start := time.Now()
		err := r.Do(t.Context(), r.LeaderOrBest, true, func(ctx context.Context, _ rpc.Target) error { <-ctx.Done(); return ctx.Err() })
		if rpc.CodeOf(err) != rpc.Internal || time.Since(start) != r.timeout {
			t.Errorf("unresponsive server: %v after %s", err, time.Since(start))
		}
		r.limit = rate.NewLimiter(1, 1)
		do := func() error {
			return r.Admit(rpc.Header{})
		}
		if err := do(); err != nil {
			t.Error(err)
		}
		if err := do(); rpc.CodeOf(err) != rpc.Limited {
			t.Errorf("over the rate limit: %v", err)
		}
	})
}

// An expired caller deadline is not reported as the per-attempt timeout.
func TestCallersDeadline(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newTestRouter(t)
		ctx := lateContext{t.Context(), time.Now().Add(time.Second)}
		err := r.Try(ctx, rpc.Target{}, func(ctx context.Context, _ rpc.Target) error {
			end, _ := ctx.Deadline()
			time.Sleep(time.Until(end))
			return context.DeadlineExceeded // as returned by a connection that enforces the deadlines of its RPCs
		})
		if !errors.Is(err, context.DeadlineExceeded) {
			t.Error(err)
		}
	})
}

// lateContext has a deadline but does not report that it has passed.
type lateContext struct {
	context.Context
	end time.Time
}

func (c lateContext) Deadline() (time.Time, bool) { return c.end, true }

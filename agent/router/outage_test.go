package router

import (
	"context"
	"errors"
	"slices"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"lictor/gossip"
	"lictor/internal/rpc"
	"lictor/internal/state"
)

func refuse(_ context.Context, to rpc.Target) error {
	return &rpc.ConnError{Target: to, Err: syscall.ECONNREFUSED}
}

func newClientRouter(t *testing.T) *Router {
	r := newTestRouter(t)
	r.Servers.outage = new(outage)
	r.Servers.probeAlive = func(rpc.Target) bool { return false }
	return r
}

// expectHold checks how long a request takes to fail.
func expectHold(t *testing.T, r *Router, h rpc.Header, try Attempt, want time.Duration) {
	t.Helper()
	start := time.Now()
	err := r.Do(WithHoldFor(t.Context(), h), r.LeaderOrBest, true, try)
	if took := time.Since(start); err == nil || took < want || took > want+2*MaxBackoff {
		t.Errorf("got %v after %s, want an error after %s", err, took, want)
	}
}

// cutOffRouter returns a client agent's router whose connections have failed for longer than the hold timeout.
func cutOffRouter(t *testing.T) *Router {
	r := newClientRouter(t)
	expectHold(t, r, rpc.Header{}, refuse, holdTime)
	time.Sleep(time.Second)
	return r
}

func TestHoldAfterAnOutage(t *testing.T) {
	result := func(err error) func(*Router) {
		return func(r *Router) {
			_ = r.Try(r.ctx, r.Servers.All()[0], func(context.Context, rpc.Target) error { return err })
		}
	}
	list := func(members ...gossip.Member) func(*Router) { return func(r *Router) { r.Servers.Set(members) } }
	for name, c := range map[string]struct {
		event func(*Router)
		want  time.Duration
	}{
		"nothing":             {func(*Router) {}, 0},
		"canceled request":    {result(context.Canceled), 0},
		"timeout":             {result(context.DeadlineExceeded), 0},
		"one server removed":  {list(serverMember(1)), 0},
		"all servers removed": {list(), 0},
		"success":             {result(nil), holdTime},
		"no leader":           {result(state.ErrNoLeader), holdTime},
		"other error":         {result(rpc.Errorf(rpc.Invalid, "no")), holdTime},
		"successful probe":    {func(r *Router) { r.Servers.MarkHealthy("id-2") }, holdTime},
		"new server":          {list(serverMember(1), serverMember(3)), holdTime},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				r := cutOffRouter(t)
				c.event(r)
				expectHold(t, r, rpc.Header{}, refuse, c.want)
			})
		})
	}
}

func TestOutageBeginsWhenTheLastServerFails(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newClientRouter(t)
		for _, server := range r.Servers.All() {
			_ = r.Try(t.Context(), server, refuse)
			time.Sleep(3 * time.Second)
		}
		expectHold(t, r, rpc.Header{}, refuse, holdTime-3*time.Second)
	})
}

// Concurrent requests change the order of the servers, so choose may return the same one each time.
func TestEachServerIsTriedOnceInAnOutage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := cutOffRouter(t)
		var tried []string
		err := r.Do(t.Context(), r.leader, false, func(ctx context.Context, to rpc.Target) error {
			tried = append(tried, to.ID)
			return refuse(ctx, to)
		})
		if !errors.Is(err, syscall.ECONNREFUSED) || !slices.Equal(tried, []string{"id-1", "id-2"}) {
			t.Errorf("tried %v, got %v", tried, err)
		}
	})
}

func TestElectionAfterAnOutageIsHeld(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := cutOffRouter(t)
		for range 3 {
			expectHold(t, r, rpc.Header{}, func(ctx context.Context, to rpc.Target) error {
				if to.ID == "id-2" {
					return state.ErrNoLeader
				}
				return refuse(ctx, to)
			}, holdTime)
		}
		if !r.Servers.AllUnreachable() {
			t.Error("a reply cleared an unreachable mark")
		}
	})
}

func TestDNSAndServersKeepTheirHoldInAnOutage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		expectHold(t, cutOffRouter(t), rpc.Header{Agent: true}, refuse, holdTime)
		server := newTestRouter(t)
		for range 2 {
			expectHold(t, server, rpc.Header{}, refuse, holdTime)
		}
	})
}

package dnsserver

import (
	"context"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"lictor/catalog"
	"lictor/internal/state"
	"lictor/internal/view"
)

// leaderlessServer ends its first stream after one message, refuses further ones, and delays fetches.
type leaderlessServer struct {
	*clientAgent
	delay   time.Duration
	fetches atomic.Int64
}

func (s *leaderlessServer) Fetch(ctx context.Context, q *view.Request) (*view.Response, error) {
	s.fetches.Add(1)
	time.Sleep(s.delay)
	return s.clientAgent.Fetch(ctx, q)
}

func (s *leaderlessServer) Subscribe(ctx context.Context, q *view.Request, deliver func(*view.Response) error) error {
	if s.subscribes.Load() > 0 {
		return state.ErrNoLeader
	}
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	return s.clientAgent.Subscribe(ctx, q, deliver)
}

func TestLookupsShareOneFetchWhileStreamReconnects(t *testing.T) {
	for name, tc := range map[string]struct {
		unused, delay, maxWait time.Duration
		unreachable, wantOld   bool
		fetches                int64
	}{
		"stream failed": {unused: 2 * time.Second, delay: 400 * time.Millisecond, maxWait: 400 * time.Millisecond, fetches: 1},
		"unused name":   {unused: time.Hour, delay: 900 * time.Millisecond, maxWait: 900 * time.Millisecond, fetches: 1},
		"slow server":   {unused: time.Hour, delay: 5 * time.Second, maxWait: time.Second, wantOld: true, fetches: 1},
		"total outage":  {unused: 2 * time.Second, delay: time.Minute, unreachable: true, wantOld: true},
	} {
		synctest.Test(t, func(t *testing.T) {
			a := newClientAgent(t, view.Config{Unreachable: func() bool { return tc.unreachable }}, 1)
			server := &leaderlessServer{clientAgent: a, delay: tc.delay}
			a.views.Source = server
			a.resolveAll(t)
			time.Sleep(tc.unused)
			applyCommand(t, a.server.Log, &catalog.Deregister{Node: "web-0"})
			var lookups sync.WaitGroup
			for range 12 {
				lookups.Go(func() {
					start := time.Now()
					if old := hasAnswer(a.respond(t.Context(), serviceQuery("web", 0), false)); old != tc.wantOld || time.Since(start) > tc.maxWait {
						t.Errorf("%s: old answer: %t after %s", name, old, time.Since(start))
					}
				})
				time.Sleep(100 * time.Millisecond)
			}
			lookups.Wait()
			if got := server.fetches.Load(); got != tc.fetches {
				t.Errorf("%s: %d fetches, want %d", name, got, tc.fetches)
			}
		})
	}
}

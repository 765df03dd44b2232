package router

import (
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"lictor/gossip"
	"lictor/internal/rpc"
)

func TestFirstResponding(t *testing.T) {
	const fast, slow, frozen = time.Millisecond, 250 * time.Millisecond, ProbeTimeout
	for name, tc := range map[string]struct {
		delays       [3]time.Duration // by preference
		leaderless   bool             // the second server
		want, probes int
		after        time.Duration
	}{
		"healthy":    {[3]time.Duration{fast, fast, fast}, false, 0, 1, fast},
		"all slow":   {[3]time.Duration{slow, slow, slow}, false, 0, 3, slow},
		"two frozen": {[3]time.Duration{frozen, frozen, fast}, false, 2, 3, 2*nextProbeDelay + fast},
		"leaderless": {[3]time.Duration{frozen, fast, fast}, true, 2, 2, nextProbeDelay + fast},
		"all frozen": {[3]time.Duration{frozen, frozen, frozen}, false, -1, 3, SuspectAfter},
	} {
		synctest.Test(t, func(t *testing.T) {
			r := newTestRouter(t).Servers
			r.Set([]gossip.Member{serverMember(1), serverMember(2), serverMember(3)})
			if tc.leaderless {
				r.MarkLeaderless(r.All()[1].ID)
			}
			var probes atomic.Int64
			check := func(s rpc.Target) bool {
				probes.Add(1)
				delay := tc.delays[slices.Index(r.All(), s)]
				time.Sleep(delay)
				return delay != frozen
			}
			var callers sync.WaitGroup
			for range 10 {
				callers.Go(func() {
					start := time.Now()
					if got, ok := r.FirstResponding(t.Context(), check); slices.Index(r.All(), got) != tc.want || ok != (tc.want >= 0) || time.Since(start) != tc.after {
						t.Errorf("%s: server %d after %s", name, slices.Index(r.All(), got), time.Since(start))
					}
				})
			}
			callers.Wait()
			time.Sleep(frozen)
			if got := int(probes.Load()); got != tc.probes {
				t.Errorf("%s: %d probes, want %d", name, got, tc.probes)
			}
		})
	}
}

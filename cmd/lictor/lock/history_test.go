package lock

import (
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"lictor/internal/test/kit/tier"
)

// Contenders acquire and release a lock at random. The limit on holders is never exceeded, and the lock keeps changing hands. Mutex
// sessions are also invalidated at random: the lock delay holds off the next holder until the previous one notices. Semaphores have
// no lock delay.
func TestNeverTooManyHolders(t *testing.T) {
	tier.Slow(t)
	for seed := range uint64(3) {
		forEachScheme(t, func(t *testing.T, c Config) {
			a := c.Agent.(*fakeAgent)
			var holders, turns atomic.Int64
			var running sync.WaitGroup
			end := time.Now().Add(10 * time.Minute)
			for i := range uint64(5) {
				random := rand.New(rand.NewPCG(seed, i))
				running.Go(func() {
					for time.Now().Before(end) {
						h, err := Acquire(t.Context(), c)
						if err != nil {
							continue // its session was killed
						}
						if n := holders.Add(1); n > int64(c.Limit) {
							t.Errorf("%d holders", n)
						}
						turns.Add(1)
						select {
						case <-h.Lost():
						case <-time.After(time.Duration(random.IntN(5000)) * time.Millisecond):
						}
						holders.Add(-1)
						_ = h.Release(t.Context())
						time.Sleep(time.Duration(random.IntN(1000)) * time.Millisecond)
					}
				})
			}
			for c.Limit == 1 && time.Now().Before(end) {
				time.Sleep(time.Minute)
				a.do(a.killOne)
			}
			running.Wait()
			if n := turns.Load(); n < 60 {
				t.Errorf("%d turns", n)
			}
			if synctest.Wait(); len(a.keys)+len(a.sessions) > 0 {
				t.Errorf("left: %v %v", a.keys, a.sessions)
			}
		})
	}
}

// killOne invalidates an arbitrary session.
func (a *fakeAgent) killOne() {
	for id := range a.sessions {
		a.kill(id)
		return
	}
}

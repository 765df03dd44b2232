package simulation

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"runtime/debug"
	"sync"
	"testing"
	"time"

	"lictor/internal/test/testcluster"
)

var (
	duration  = flag.Duration("duration", 0, "run the fixed seeds, then new ones for this long")
	givenSeed = flag.Uint64("seed", 0, "repeat this seed in TestNewSeeds")
)

const (
	clientCount = 5
	// firstFixedSeed starts a group of seeds, so the fixed seeds cover every fault. It also checks the idle level.
	firstFixedSeed = 8
	// hangLimit is the real time after which a seed counts as hung. Fake time stops while a goroutine waits for a mutex.
	hangLimit = 10 * time.Minute
)

func TestMain(m *testing.M) {
	debug.SetGCPercent(400) // trades memory for CPU
	m.Run()
}

func TestFixedSeeds(t *testing.T) {
	if *givenSeed != 0 {
		t.Skip("repeating one seed")
	}
	for i := range uint64(groupSize) {
		runSeed(t, firstFixedSeed+i)
	}
}

func TestNewSeeds(t *testing.T) {
	if *duration == 0 {
		t.Skip("run with make simulate")
	}
	runs, failures := 0, 0
	for start := time.Now(); time.Since(start) < *duration; runs++ {
		seed := *givenSeed
		if seed == 0 {
			seed = 1 + rand.Uint64N(1e9)
		}
		if !runSeed(t, seed) {
			failures++
		}
	}
	t.Logf("%d runs, %d failed", runs, failures)
}

func runSeed(t *testing.T, seed uint64) bool {
	return t.Run(fmt.Sprint("seed=", seed), func(t *testing.T) {
		defer time.AfterFunc(hangLimit, func() { panic(fmt.Sprintf("seed %d hangs", seed)) }).Stop()
		logs := filepath.Join(os.TempDir(), fmt.Sprintf("lictor-simulation-%d-%d", seed, time.Now().UnixNano()))
		h := new(history)
		t.Cleanup(func() {
			if t.Failed() {
				t.Logf("faults:\n%s\nrepeat with: make simulate SEED=%d", excerpt(h.where(isFault), 40), seed)
				t.Log(h.save(logs))
			}
		})
		rng := rand.New(rand.NewPCG(seed, 0))
		testcluster.Federate(t, 2, 3, 1, agentConfig(rng.IntN(2) == 0), func(f *testcluster.Federation) {
			s := newSimulation(f, h, rng, logs)
			defer s.stop()
			s.run(seed)
		})
	})
}

// run goes through the phases of one seed.
func (s *simulation) run(seed uint64) {
	s.setUp()
	newClient := func() *client { return &client{s, rand.New(rand.NewPCG(seed, s.rng.Uint64()))} }
	newClient().tryAllOperations()
	s.startWatchers()

	var clients sync.WaitGroup
	for range clientCount {
		c := newClient()
		clients.Go(c.work)
	}
	func() {
		defer clients.Wait()
		defer s.workloadDone.Store(true)
		s.injectFaults(seed)
		time.Sleep(2 * time.Second)
	}()

	if s.checkInvariants(); !s.Failed() {
		s.awaitConvergence(seed)
		s.checkInvariants()
	}
	s.Logf("%d events in %s", len(s.history.all()), time.Since(s.history.start).Round(time.Second))
	if s.Failed() {
		s.FailNow()
	}
}

func pick[T any](rng *rand.Rand, from []T) T { return from[rng.IntN(len(from))] }

func between(rng *rand.Rand, low, high time.Duration) time.Duration {
	return low + time.Duration(rng.Int64N(int64(high-low)))
}

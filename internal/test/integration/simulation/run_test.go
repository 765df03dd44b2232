package simulation

import (
	"cmp"
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"runtime/debug"
	"slices"
	"strings"
	"testing"
	"time"

	"lictor/internal/test/integration/testcluster"
)

var (
	duration    = flag.Duration("duration", 0, "run new seeds for this long")
	givenSeed   = flag.Uint64("seed", 0, "repeat this seed in TestNewSeeds")
	firstSeed   = flag.Uint64("from", 0, "run consecutive seeds from this one in TestNewSeeds, instead of random ones")
	onlyFault   = flag.String("fault", "", "in TestNewSeeds, run only the seeds whose long round has a partial fault with this text in its name")
	allFeatures = flag.Bool("all-features", false, "in TestNewSeeds, turn every feature on")
)

const (
	clientCount = 5
	// firstFixedSeed starts a group of seeds, so the fixed seeds cover every fault and every feature. In this group, each partial fault
	// gets a long round.
	firstFixedSeed = 36
	// hangLimit is the real time after which a seed counts as hung. Fake time stops while a goroutine waits for a mutex.
	hangLimit = 10 * time.Minute
)

func TestMain(m *testing.M) {
	debug.SetGCPercent(400)   // trades memory for CPU
	debug.SetTraceback("all") // shows where a seed hangs
	m.Run()
}

func TestFixedSeeds(t *testing.T) {
	if *givenSeed != 0 {
		t.Skip("repeating one seed")
	}
	for i := range uint64(groupSize) {
		p := newPlan(firstFixedSeed+i, false)
		t.Run(fmt.Sprint("seed=", p.seed), func(t *testing.T) {
			if !p.checksIdleLevel() { // that check measures the whole process
				t.Parallel()
			}
			checks := newTally()
			runSeed(t, p, checks)
			t.Log(checks)
		})
	}
}

func TestNewSeeds(t *testing.T) {
	if *duration == 0 {
		t.Skip("run with make simulate")
	}
	runs, failures, total := 0, 0, newTally()
	for start, drawn := time.Now(), uint64(0); time.Since(start) < *duration; drawn++ {
		seed := cmp.Or(*givenSeed, 1+rand.Uint64N(1e9))
		if *firstSeed != 0 {
			seed = *firstSeed + drawn
		}
		p := newPlan(seed, *allFeatures)
		if i := p.firstPartialFault(); *onlyFault != "" && (i < 0 || !strings.Contains(p.faults[i].name, *onlyFault)) {
			continue
		}
		runs++
		if !t.Run(fmt.Sprint("seed=", seed), func(t *testing.T) { runSeed(t, p, total) }) {
			failures++
		}
	}
	t.Logf("%d runs, %d failed\n%s", runs, failures, total)
}

func runSeed(t *testing.T, p *plan, total *tally) {
	defer time.AfterFunc(hangLimit, func() { panic(fmt.Sprintf("seed %d hangs", p.seed)) }).Stop()
	logs := filepath.Join(os.TempDir(), fmt.Sprintf("lictor-simulation-%d-%d", p.seed, time.Now().UnixNano()))
	h := new(history)
	t.Cleanup(func() {
		if t.Failed() {
			t.Logf("features: %s\nfaults:\n%s\nrepeat with: %s", p, excerpt(h.where(isFault), 40), p.command())
			t.Log(h.save(logs))
		}
	})
	clear(total.invalid)
	scenario := func(f *testcluster.Federation) {
		s := newSimulation(f, p, h, total, logs)
		defer s.stop()
		s.run()
	}
	if p.has(enrolled.name) {
		testcluster.FederateEnrolled(t, len(p.datacenters()), managementToken, p.config, scenario)
	} else {
		testcluster.FederateWith(t, len(p.datacenters()), 3, 1, p.config, scenario)
	}
}

// run goes through the phases of one seed.
func (s *simulation) run() {
	s.setUp()
	s.newClient().tryAllOperations()
	s.editCatalog()
	s.startWatchers()
	s.startClients()
	s.injectFaults()
	time.Sleep(2 * time.Second)
	s.stopWorkload()
	s.clients.Wait()

	if s.checkInvariants(); !s.Failed() {
		s.awaitConvergence()
		s.checkInvariants()
	}
	if s.has(enrolled.name) && !s.Failed() {
		s.checkRemoval()
	}
	s.Logf("%d events in %s", len(s.history.all()), time.Since(s.history.start).Round(time.Second))
	if s.Failed() {
		s.FailNow()
	}
}

func (s *simulation) startClients() {
	roles := slices.Repeat([]func(*client){(*client).work}, clientCount)
	for _, f := range s.features {
		roles = append(roles, f.clients...)
	}
	for _, role := range roles {
		c := s.newClient()
		s.clients.Go(func() { role(c) })
	}
}

func pick[T any](rng *rand.Rand, from []T) T { return from[rng.IntN(len(from))] }

func between(rng *rand.Rand, low, high time.Duration) time.Duration {
	return low + time.Duration(rng.Int64N(int64(high-low)))
}

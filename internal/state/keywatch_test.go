package state_test

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"

	"lictor/internal/state"
	"lictor/internal/test/kit/liveheap"
)

// A keyWatcher is a read whose watch is either polled or awaited.
type keyWatcher struct {
	matches func(key string) bool
	watch   *state.WatchSet
	woken   chan error // nil if polled
}

func startWatcher(ctx context.Context, tx *state.Tx, wait bool, matches func(string) bool) keyWatcher {
	w := keyWatcher{matches: matches, watch: tx.Watch()}
	if wait {
		w.woken = make(chan error, 1)
		go func() { w.woken <- w.watch.Wait(ctx) }()
	}
	return w
}

func (w keyWatcher) fired() bool {
	if w.woken == nil {
		return w.watch.Fired()
	}
	return len(w.woken) > 0
}

func shortName(random *rand.Rand) string {
	name := make([]byte, 1+random.IntN(4))
	for i := range name {
		name[i] = "abc"[random.IntN(3)]
	}
	return string(name)
}

// watchRandomKey watches a key or prefix. It returns nil if that watches a subtree, which also fires when a neighbor splits its node.
func watchRandomKey(random *rand.Rand, pets petTable, tx *state.Tx) (matches func(string) bool) {
	name := shortName(random)
	if random.IntN(2) == 0 {
		pets.Get(tx, name)
		return func(key string) bool { return key == name }
	}
	_, packed := pets.(*state.PackedTable[pet])
	if rows := slices.Collect(pets.Prefix(tx, "id", name)); len(rows) > 0 && !packed {
		return nil
	}
	return func(key string) bool { return strings.HasPrefix(key, name) }
}

func TestKeyWatchFiresOnlyForItsKeys(t *testing.T) {
	for seed := range uint64(10) {
		for _, pets := range []petTable{newPetsByName(), newPackedPets()} {
			synctest.Test(t, func(t *testing.T) {
				random, db := rand.New(rand.NewPCG(seed, 0)), open(t, pets)
				var watchers []keyWatcher
				for step := range 300 {
					read := db.Read()
					var written []string
					for range 1 + random.IntN(3) { // the watch begins on outdated state, and a key may come and go before it is checked
						tx, row := db.Write(uint64(step+1)), &pet{Name: shortName(random), Kind: "0"}
						if random.IntN(3) == 0 {
							pets.Insert(tx, row)
							written = append(written, row.Name)
						} else if pets.Get(tx, row.Name) != nil {
							pets.Delete(tx, row)
							written = append(written, row.Name)
						}
						tx.Commit()
					}
					if matches := watchRandomKey(random, pets, read); matches != nil {
						watchers = append(watchers, startWatcher(t.Context(), read, step%2 == 0, matches))
					}
					synctest.Wait()
					watchers = slices.DeleteFunc(watchers, func(w keyWatcher) bool {
						want := slices.ContainsFunc(written, w.matches)
						if w.fired() != want {
							t.Fatalf("seed %d, %T, step %d: fired is %v after writing %q", seed, pets, step, !want, written)
						}
						return want
					})
				}
			})
		}
	}
}

func TestDistinctWatchFiresWhenTheSetChanges(t *testing.T) {
	pets := state.NewTable("pets", func(p *pet) string { return p.Name },
		state.Index[pet]{Name: "kinds", Distinct: true, Keys: state.One(func(p *pet) string { return p.Kind })})
	db := open(t, pets)
	for _, step := range []struct {
		name, kind string // no kind deletes the pet
		fires      bool
	}{
		{"rex", "dog", true}, {"rex", "dog", false}, {"fido", "dog", false}, {"tom", "cat", false}, {"rex", "", false},
		{"fido", "duck", true}, {"tom", "", false}, {"fido", "", true},
	} {
		read := db.Read()
		pets.Distinct(read, "kinds", "d")
		tx := db.Write(1)
		if step.kind == "" {
			pets.Delete(tx, &pet{Name: step.name})
		} else {
			pets.Insert(tx, &pet{Name: step.name, Kind: step.kind})
		}
		tx.Commit()
		if read.Watch().Fired() != step.fires {
			t.Errorf("%+v: fired is %v", step, !step.fires)
		}
	}
}

// The wanted key is written first or last, so it is dropped either from the journal or from the commit's own list.
func TestKeyWatchSurvivesOverflow(t *testing.T) {
	const rows = 10_000
	for _, perCommit := range []int{100, rows} {
		synctest.Test(t, func(t *testing.T) {
			pets := newPetsByName()
			db := open(t, pets)
			var watchers []keyWatcher
			for _, name := range []string{"0", fmt.Sprint(rows - 1)} {
				for _, wait := range []bool{false, true} {
					tx := db.Read()
					pets.Get(tx, name)
					watchers = append(watchers, startWatcher(t.Context(), tx, wait, nil))
				}
			}
			synctest.Wait()
			for first := 0; first < rows; first += perCommit {
				tx := db.Write(1)
				for i := range perCommit {
					pets.Insert(tx, &pet{Name: fmt.Sprint(first + i)})
				}
				tx.Commit()
			}
			synctest.Wait()
			for i, w := range watchers {
				if !w.fired() {
					t.Errorf("%d rows per commit: watch %d did not fire", perCommit, i)
				}
			}
		})
	}
}

func TestInterruptedWaitKeepsItsPosition(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		z := newFixture(t)
		tx := z.db.Read()
		z.pets.Get(tx, state.Key("zoe"))
		ctx, cancel := context.WithCancel(t.Context())
		startWatcher(ctx, tx, true, nil)
		synctest.Wait()
		for i := range 2000 { // more than the journal holds
			z.insert(&pet{Name: fmt.Sprint("zoe", i)})
		}
		cancel()
		synctest.Wait()
		if tx.Watch().Fired() {
			t.Error("neighbors fired the watch")
		}
		z.insert(&pet{Name: "zoe"})
		if err := tx.Watch().Wait(t.Context()); err != nil {
			t.Error(err)
		}
	})
}

func TestFinishedWaitsAreForgotten(t *testing.T) {
	z := newFixture(t)
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	before := liveheap.Bytes()
	for i := range 20_000 {
		tx := z.db.Read()
		z.pets.Get(tx, fmt.Sprint(i))
		z.pets.Prefix(tx, "id", fmt.Sprint(i))
		_ = tx.Watch().Wait(ctx)
	}
	if grown := liveheap.Bytes() - before; grown > 256<<10 {
		t.Errorf("finished waits retain %d KiB", grown>>10)
	}
	z.insert(&pet{Name: "rex"}) // keeps the DB alive
}

func TestEveryKeyOfALargeReadIsWatched(t *testing.T) {
	z := newFixture(t)
	const keys = 20_000
	for _, written := range []int{0, keys - 1} {
		tx := z.db.Read()
		for i := range keys {
			z.pets.Get(tx, state.Key(fmt.Sprint(i)))
		}
		if z.insert(&pet{Name: fmt.Sprint(written)}); !tx.Watch().Fired() {
			t.Errorf("key %d did not fire the watch", written)
		}
	}
}

// Each caller of Fired may be the one that fires the watch, and none may return before that is visible.
func TestConcurrentPollsAllSeeTheChange(t *testing.T) {
	z := newFixture(t)
	for i := range 2000 {
		tx := z.db.Read()
		z.pets.Get(tx, state.Key(fmt.Sprint(i)))
		z.insert(&pet{Name: fmt.Sprint(i)})
		var polls sync.WaitGroup
		for range 4 {
			polls.Go(func() {
				if !tx.Watch().Fired() {
					t.Error("a watch has not fired after the commit")
				}
			})
		}
		polls.Wait()
	}
}

package view_test

import (
	"runtime"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"lictor/internal/view"
	"lictor/kv"
)

func joinValues(tree kv.Tree) (values string) {
	for _, e := range tree.Entries {
		values += string(e.Value)
	}
	return values
}

func TestDeltaRepacksOnlyQuietReducedResults(t *testing.T) {
	const quiet = time.Minute + time.Second
	for name, c := range map[string]struct {
		pause                  time.Duration
		size                   int
		whole, watched, packed bool
	}{
		"quiet":       {pause: quiet, size: 31 << 10, packed: true},
		"churn":       {pause: 59 * time.Second},
		"large":       {pause: quiet, size: 32 << 10},
		"not reduced": {pause: quiet, whole: true},
		"watched":     {pause: quiet, watched: true},
	} {
		t.Run(name, func(t *testing.T) {
			withCluster(t, view.Config{}, func(t *testing.T, s *cluster) {
				padding := strings.Repeat("x", c.size)
				s.put(t, "b", padding)
				expect := func(value string, packed bool) {
					t.Helper()
					synctest.Wait()
					runtime.GC() // drops the decoded form of packed rows
					a := must(view.Read(t.Context(), s.agent, kv.ListQuery, new(cached), kv.List{}))
					if a.Result.Packed() != packed || (!c.whole && view.Reduce(a, joinValues) != value+padding) {
						t.Fatalf("version %s: packed %t, values %.10s", value, a.Result.Packed(), view.Reduce(a, joinValues))
					}
				}
				expect("1", true)
				_, first := s.agent.Size()
				if c.watched {
					go func() { // ends when the agent stops
						_ = view.Subscribe(t.Context(), s.agent, kv.ListQuery, view.Options{}, kv.List{}, func(view.Answer[kv.Tree]) {})
					}()
				}
				for _, value := range []string{"2", "3"} {
					time.Sleep(c.pause)
					s.put(t, "a", value)
					expect(value, c.packed)
				}
				if _, size := s.agent.Size(); c.packed && max(size-first, first-size) > 200 {
					t.Errorf("the cache had %d bytes, and has %d after repacking", first, size)
				}
				s.put(t, "a", "4")
				expect("4", false)
				time.Sleep(c.pause)
				s.put(t, "a", "5")
				expect("5", c.packed)
			})
		})
	}
}

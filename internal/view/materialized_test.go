package view_test

import (
	"testing"
	"testing/synctest"
	"time"

	"lictor/internal/state"
	"lictor/internal/view"
)

func TestBlockingQueryStartsFromMaterializedResult(t *testing.T) {
	for name, tc := range map[string]struct {
		materialized bool
		opts         state.ReadOptions
		wantFetches  int64
	}{
		"materialized": {true, state.ReadOptions{}, 0},
		"stale":        {true, state.ReadOptions{Consistency: state.Stale}, 0},
		"max_stale":    {true, state.ReadOptions{Consistency: state.Stale, MaxStale: time.Second}, 1},
		"consistent":   {true, state.ReadOptions{Consistency: state.Consistent}, 1},
		"ordinary":     {false, state.ReadOptions{}, 1},
	} {
		withCluster(t, view.Config{}, func(t *testing.T, s *cluster) {
			s.link.materialized.Store(tc.materialized)
			must(s.agentRead(t.Context(), "a", cached))
			synctest.Wait()
			before := s.link.fetches.Load()
			later(time.Second, func() { s.put(t, "a", "2") })
			opts := blocking(time.Minute)
			opts.ReadOptions = tc.opts
			a, err := s.agentRead(t.Context(), "a", opts)
			if fetches := s.link.fetches.Load() - before; value(a) != "2" || fetches != tc.wantFetches {
				t.Errorf("%s: got %q, %v after %d fetches, want %d", name, value(a), err, fetches, tc.wantFetches)
			}
		})
	}
}

package view_test

import (
	"bytes"
	"testing"

	"lictor/internal/view"
)

// After a restore, indexes continue from the restore's index, also for new and evicted entries.
func TestIndexesAfterARestore(t *testing.T) {
	withCluster(t, view.Config{}, func(t *testing.T, s *cluster) {
		var old bytes.Buffer
		if _, err := s.log.DB().Snapshot().WriteTo(&old); err != nil {
			t.Fatal(err)
		}
		s.put(t, "a", "2")
		s.restore(t, old.Bytes(), 500)
		for _, key := range []string{"a", "never"} {
			if a, err := s.agentRead(t.Context(), key, view.Options{}); err != nil || a.Result.Index() < 500 {
				t.Errorf("%s: %d, %v", key, a.Result.Index(), err)
			}
		}
		if a, err := s.agentRead(t.Context(), "a", view.Options{MinIndex: 499}); value(a) != "1" || err != nil {
			t.Errorf("%q, %v", value(a), err)
		}
	})
}

package view_test

import (
	"strconv"
	"strings"
	"testing"
	"time"

	"lictor/internal/view"
	"lictor/kv"
)

func TestIdleResultsDoNotLockOutDerivedValues(t *testing.T) {
	const limit = 1 << 20
	withCluster(t, view.Config{MaxBytes: limit}, func(t *testing.T, s *cluster) {
		size := func() int64 { _, bytes := s.agent.Size(); return bytes }
		for i := 0; size() < limit*9/10; i++ {
			s.put(t, strconv.Itoa(i), strings.Repeat("x", limit/50))
			must(s.agentRead(t.Context(), strconv.Itoa(i), view.Options{}))
		}
		list := must(view.Read(t.Context(), s.agent, kv.ListQuery, &view.Options{}, kv.List{Prefix: "none"}))
		derive := func(bytes int) bool {
			time.Sleep(time.Second)
			return list.Derived(bytes, func() any { return nil }).Resize(bytes, list.Result, list.Rows())
		}
		if before := size(); derive(limit/2) || size() != before {
			t.Error("a value above a quarter of the cache displaced results")
		}
		if !derive(limit/5) || size() > limit {
			t.Errorf("a smaller value was refused, or the cache has %d bytes", size())
		}
	})
}

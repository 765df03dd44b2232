package view_test

import (
	"strconv"
	"strings"
	"testing"
	"time"

	"lictor/internal/view"
	"lictor/kv"
)

func TestDerivedValuesNeverEvictResults(t *testing.T) {
	const limit = 1 << 20
	withCluster(t, view.Config{MaxBytes: limit}, func(t *testing.T, s *cluster) {
		list := must(view.Read(t.Context(), s.agent, kv.ListQuery, &view.Options{}, kv.List{Prefix: "none"}))
		derive := func(bytes int) bool {
			time.Sleep(time.Second)
			return list.Result.Derived(bytes, func() any { return nil }).Resize(bytes, list.Result, list.Result.Rows())
		}
		if derive(limit*13/10) || !derive(limit*12/10) {
			t.Error("an empty cache must hold its size and a quarter, and no more")
		}
		var results, bytes int64
		for i := int64(0); i < 5 || bytes < limit*9/10; i++ {
			key := strconv.FormatInt(i, 10)
			s.put(t, key, strings.Repeat("x", limit/50))
			must(s.agentRead(t.Context(), key, view.Options{}))
			if results, bytes = s.agent.Size(); results != i+2 || bytes > limit*5/4 {
				t.Fatalf("%d results in %d bytes, want %d results", results, bytes, i+2)
			}
		}
		if derive(limit/2) || !derive(limit/4) || derive(limit/5) || !derive(limit/4) {
			t.Error("a full cache must hold a quarter of its size on top, and no more")
		}
		time.Sleep(90 * time.Second)
		if n, size := s.agent.Size(); n != results || size != bytes {
			t.Errorf("%d results in %d bytes remain, want %d in %d", n, size, results, bytes)
		}
	})
}

func TestDerivedValueDoesNotKeepRowsOfEvictedResult(t *testing.T) {
	const limit, lists = 4 << 20, 20
	withCluster(t, view.Config{MaxBytes: limit}, func(t *testing.T, s *cluster) {
		var last *view.Result
		for i := range lists {
			key := strconv.Itoa(i) + "/"
			s.put(t, key, strings.Repeat("x", 300<<10)) // too large to stay compressed
			last = must(view.Read(t.Context(), s.agent, kv.ListQuery, &view.Options{}, kv.List{Prefix: key})).Result
			last.Derived(i, func() any { return true }).Resize(100, last, last.Rows())
		}
		var kept int64
		for i := range lists {
			if last.Derived(i, func() any { return false }).Value.(bool) {
				kept++
			}
		}
		if results, _ := s.agent.Size(); results == lists || kept != results {
			t.Errorf("%d derived values remain for %d of %d results", kept, results, lists)
		}
	})
}

package history

import (
	"bytes"
	"fmt"
	"runtime"
	"testing"

	"lictor/internal/state"
	"lictor/internal/test/kit/tier"
)

// A restore does not conserve memory while it loads revisions (state.LeanRow), so their garbage adds to its peak.
func TestLoadingRevisionsLeavesLittleGarbage(t *testing.T) {
	tier.Slow(t)
	r := newReplica(t)
	r.apply(enable("", 150, 1<<30))
	for version := range 150 {
		var writes []state.Command
		for i := range 500 {
			writes = append(writes, put(fmt.Sprint("app/", i), fmt.Sprint(version)))
		}
		r.now += 1e6
		r.apply(writes...)
	}
	saved, restored := r.snapshot(), newReplica(t)
	var before, after runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&before)
	if err := restored.DB().Restore(bytes.NewReader(saved)); err != nil {
		t.Fatal(err)
	}
	runtime.GC()
	runtime.ReadMemStats(&after)
	runtime.KeepAlive([]any{r, saved, restored})
	allocated, retained := after.TotalAlloc-before.TotalAlloc, after.HeapAlloc-before.HeapAlloc
	t.Logf("allocated %d KiB, retained %d KiB", allocated>>10, retained>>10)
	if allocated > retained*3/2 {
		t.Error("the garbage exceeds half of the retained memory")
	}
}

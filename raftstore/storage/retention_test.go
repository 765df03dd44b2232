package storage

import (
	"testing"

	"github.com/hashicorp/raft"
)

func TestRetentionBudget(t *testing.T) {
	for _, c := range []struct{ snapshot, available, want int64 }{ // MiB
		{10, 100_000, 1024}, {2000, 100_000, 8000}, {100, 1000, 336}, {100, 300, 0},
	} {
		if got := retentionBudget(c.snapshot<<20, c.available<<20) >> 20; got != c.want {
			t.Errorf("%+v: got %d", c, got)
		}
	}
}

func TestSizeCacheMeasuresOverlappingRanges(t *testing.T) {
	log := raft.NewInmemStore()
	for i := range uint64(1000) {
		if err := log.StoreLog(&raft.Log{Index: i + 1, Data: make([]byte, i+1)}); err != nil {
			t.Fatal(err)
		}
	}
	var cache SizeCache
	for _, r := range [][2]uint64{{300, 300}, {255, 512}, {1, 1000}, {256, 511}} {
		n := r[1] - r[0] + 1
		want := int64(n*(r[0]+r[1])/2 + n*entryOverhead)
		if got, err := cache.Measure(t.Context(), log, r[0], r[1]); err != nil || got != want {
			t.Errorf("%v: got %d, %v, want %d", r, got, err, want)
		}
	}
}

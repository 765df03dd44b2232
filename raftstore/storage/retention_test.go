package storage

import "testing"

func TestRetentionBudget(t *testing.T) {
	for _, c := range []struct{ snapshot, available, want int64 }{ // MiB
		{10, 100_000, 1024}, {2000, 100_000, 8000}, {100, 1000, 336}, {100, 300, 0},
	} {
		if got := retentionBudget(c.snapshot<<20, c.available<<20) >> 20; got != c.want {
			t.Errorf("%+v: got %d", c, got)
		}
	}
}

func TestLogLimit(t *testing.T) {
	for _, c := range []struct{ snapshot, available, want int64 }{ // MiB
		{10, 100_000, 512}, {2000, 100_000, 4000}, {0, 1024, 224}, {100, 300, 16}, {1, 80, 10}, {800, 1000, 100}, {0, 0, 1},
	} {
		if got := logLimit(c.snapshot<<20, c.available<<20) >> 20; got != c.want {
			t.Errorf("%+v: got %d", c, got)
		}
	}
}

package storage

import "testing"

func TestLogSizesFollowTheLog(t *testing.T) {
	for _, backend := range []string{BackendWAL, BackendBolt} {
		t.Run(backend, func(t *testing.T) {
			c := testConfig(t.TempDir())
			c.Backend = backend
			s, err := Open(c)
			noError(t, err)
			check := func(from, to uint64, want int64) {
				t.Helper()
				if got := s.Sizes.Between(from, to); got != want {
					t.Errorf("entries %d to %d have %d bytes, want %d", from, to, got, want)
				}
			}
			noError(t, s.Sizes.StoreLogs(entries(1, 10, 1000-entryOverhead)))
			noError(t, s.Sizes.DeleteRange(1, 2))
			noError(t, s.Sizes.DeleteRange(9, 10))
			noError(t, s.Sizes.StoreLogs(entries(9, 1, 500-entryOverhead)))
			check(0, 99, 6500)
			noError(t, s.Close())
			s, err = Open(c)
			noError(t, err)
			defer s.Close()
			check(0, 99, 6500)
			check(8, 9, 1500)
			check(9, 4, 0)
			for keep, want := range map[int64]uint64{0: 9, 1499: 8, 1500: 7, 6499: 3, 6500: 0} {
				if got := s.Sizes.Cutoff(9, keep); got != want {
					t.Errorf("the cutoff for %d bytes is %d, want %d", keep, got, want)
				}
			}
			noError(t, s.Sizes.DeleteRange(3, 9))
			noError(t, s.Sizes.StoreLogs(entries(50, 2, 1000-entryOverhead)))
			check(0, 50, 1000)
		})
	}
}

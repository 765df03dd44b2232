package external

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestLagCountsFromTheOldestMissingIndex(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for behind, want := range map[uint64]bool{0: false, 3: false, 8: true} { // seconds; the leader writes once a second
			var l lag
			exceeded := false
			for index := uint64(100); index < 130; index++ {
				exceeded = l.exceeded(index-behind) || exceeded
				l.expect(index)
				time.Sleep(time.Second)
			}
			if exceeded != want {
				t.Errorf("%d s behind: exceeded is %t", behind, exceeded)
			}
			if l.exceeded(130) {
				t.Errorf("%d s behind: still exceeded after catching up", behind)
			}
		}
	})
}
